package gateway_test

import (
	"encoding/binary"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/load"
)

// testTimeout bounds every wait of the tests; nothing is expected to take that long.
const testTimeout = time.Minute

// rawClient sends requests with the correlation ids that a test chooses, so that the test sees the order of responses and the close.
type rawClient struct {
	t        testing.TB
	nc       *load.Conn
	clientID string
}

func dialRaw(t testing.TB, addr string) *rawClient {
	t.Helper()
	nc, err := gateway.Dial(t, addr)
	require.NoError(t, err)
	return &rawClient{t: t, nc: load.NewConn(nc), clientID: "load"}
}

func (c *rawClient) send(corr int32, req kmsg.Request) {
	c.t.Helper()
	_, err := c.nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID)).AppendRequest(nil, req, corr))
	require.NoError(c.t, err)
}

// read returns the next response without its length prefix.
func (c *rawClient) read() ([]byte, error) {
	_ = c.nc.SetReadDeadline(time.Now().Add(testTimeout))
	return c.nc.ReadFrame()
}

// receive reads the response to req, which must carry corr.
func (c *rawClient) receive(corr int32, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	b, err := c.read()
	require.NoError(c.t, err)
	require.Equal(c.t, corr, int32(binary.BigEndian.Uint32(b)))
	resp, err := load.Decode(req, b)
	require.NoError(c.t, err)
	return resp
}

func (c *rawClient) ask(corr int32, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	c.send(corr, req)
	return c.receive(corr, req)
}

// closed checks that the gateway closes the connection and sends nothing before.
func (c *rawClient) closed() {
	c.t.Helper()
	_ = c.nc.SetReadDeadline(time.Now().Add(testTimeout))
	n, err := c.nc.Read(make([]byte, 1))
	require.Zero(c.t, n, "the gateway sends something")
	var ne net.Error
	require.False(c.t, errors.As(err, &ne) && ne.Timeout(), "the connection stays open")
}

func newMetadata(topics ...string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 9
	req.Topics = []kmsg.MetadataRequestTopic{}
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &name
		req.Topics = append(req.Topics, t)
	}
	return req
}

func newHeartbeat() *kmsg.HeartbeatRequest {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Version, req.Group, req.MemberID = 4, "g", "m"
	return req
}

func newProduce(version, acks int16, topic string) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = version, acks, 1000
	t := kmsg.NewProduceRequestTopic()
	t.Topic, t.TopicID = topic, [16]byte{1}
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = []byte{}
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}

func newFetch(version int16, topic string) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MaxBytes = version, 100, 1<<20
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID = topic, [16]byte{1}
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}
