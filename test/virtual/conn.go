package virtual

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// conn is an imitated member's connection. Several goroutines may send requests, which are pipelined.
// An error of the connection fails the test and kills the member.
type conn struct {
	member *Member
	nc     net.Conn
	format *kmsg.RequestFormatter

	mu   sync.Mutex
	last chan struct{} // closed when the response to the latest request has been read
}

// dial connects, and names the member's library.
func (m *Member) dial(addr string) *conn {
	c := &conn{member: m, format: kmsg.NewRequestFormatter(kmsg.FormatterClientID(m.clientID())), last: make(chan struct{})}
	close(c.last)
	nc, err := m.trial.bench.network.DialContext(m.life, "tcp", addr)
	if m.fail(err); err != nil {
		return c
	}
	c.nc = nc
	context.AfterFunc(m.life, func() { _ = nc.Close() })
	name := "apache-kafka-java"
	if m.Library == LibrdkafkaClient {
		name = "librdkafka"
	}
	ask[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: name, ClientSoftwareVersion: "1"})
	return c
}

// ask returns the response to a request, or false once the member is dead.
func ask[R kmsg.Response](c *conn, req kmsg.Request) (R, bool) {
	resp := req.ResponseKind()
	if c.member.life.Err() == nil {
		c.member.fail(c.exchange(req, resp))
	}
	return resp.(R), c.member.life.Err() == nil
}

func (c *conn) exchange(req kmsg.Request, resp kmsg.Response) error {
	read := make(chan struct{})
	defer close(read)
	c.mu.Lock()
	earlier := c.last
	c.last = read
	_, err := c.nc.Write(c.format.AppendRequest(nil, req, 0))
	c.mu.Unlock()
	if err != nil {
		return err
	}
	<-earlier
	var size [4]byte
	if _, err := io.ReadFull(c.nc, size[:]); err != nil {
		return err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c.nc, frame); err != nil {
		return err
	}
	header := 4 // the correlation id
	if req.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		header++ // no tags
	}
	return resp.ReadFrom(frame[header:])
}
