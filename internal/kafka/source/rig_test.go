package source

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/leak"
)

func TestMain(m *testing.M) { leak.VerifyTestMain(m) }

const (
	topic = "t"
	// latency is that of the network in each direction, in virtual time.
	latency = 100 * time.Microsecond
	// forever is a Wait that no test outlasts.
	forever = time.Minute
)

// rig is a source on a fake Kafka, in a bubble.
type rig struct {
	t        *testing.T
	network  *bubble.Network
	kafka    *kfake.Cluster
	dir      *kafka.Directory
	source   *Source
	producer *kgo.Client

	mu      sync.Mutex
	open    map[string][]net.Conn // the daemon's connections, by broker address
	peak    int                   // to one broker
	dials   int
	down    string        // an address that refuses the daemon
	muted   string        // an address that gets nothing of what the daemon sends
	perByte time.Duration // the time that a connection takes for each byte that it receives
	fetches []seenFetch
	onFetch func(broker int32, req *kmsg.FetchRequest) kmsg.Response // nil, or a nil result: the fake responds
}

type seenFetch struct {
	broker     int32
	partitions int
}

func newRig(t *testing.T, brokers int, partitions int32, cfg Config, setup ...func(*rig)) *rig {
	t.Helper()
	r := &rig{t: t, network: &bubble.Network{Latency: latency}, open: map[string][]net.Conn{}}
	listen := func(network, addr string) (net.Listener, error) { return r.network.Listen(t.Context(), network, addr) }
	var err error
	r.kafka, err = kfake.NewCluster(kfake.NumBrokers(brokers), kfake.SeedTopics(partitions, topic), kfake.ListenFn(listen))
	require.NoError(t, err)
	t.Cleanup(r.kafka.Close)
	r.kafka.ControlKey(kmsg.Fetch.Int16(), r.observe)
	for _, f := range setup {
		f(r)
	}
	r.dir, err = kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: r.kafka.ListenAddrs(), Ports: kafka.Ports{Host: "localhost", First: 1, Last: 9}, Security: kafka.Security{}.WithDial(r.dial),
	}, zap.NewNop())
	require.NoError(t, err)
	r.dir.Start(t.Context())
	t.Cleanup(r.dir.Close)
	_, err = r.dir.Cluster(t.Context())
	require.NoError(t, err)
	require.NoError(t, r.dir.RefreshTopics(t.Context(), []string{topic}, nil))
	r.source = New(r.dir, cfg)
	t.Cleanup(r.source.Close)
	r.producer = r.newProducer()
	return r
}

func (r *rig) newProducer(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(r.kafka.ListenAddrs()...), kgo.Dialer(r.network.DialContext), kgo.ProducerLinger(0),
		kgo.DisableIdempotentWrite(), // franz-go holds a mutex during InitProducerId, which stops virtual time
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	require.NoError(r.t, err)
	r.t.Cleanup(client.Close)
	return client
}

func (r *rig) observe(msg kmsg.Request) (kmsg.Response, error, bool) { //nolint:revive // The signature is kfake's.
	r.kafka.KeepControl()
	req := msg.(*kmsg.FetchRequest)
	seen := seenFetch{broker: r.kafka.CurrentNode()}
	for _, t := range req.Topics {
		seen.partitions += len(t.Partitions)
	}
	r.mu.Lock()
	r.fetches = append(r.fetches, seen)
	respond := r.onFetch
	r.mu.Unlock()
	if respond == nil {
		return nil, nil, false
	}
	resp := respond(seen.broker, req)
	return resp, nil, resp != nil
}

func (r *rig) intercept(f func(broker int32, req *kmsg.FetchRequest) kmsg.Response) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.onFetch = f
}

// takeFetches returns the Fetch requests since the last call.
func (r *rig) takeFetches() []seenFetch {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := r.fetches
	r.fetches = nil
	return seen
}

type countedConn struct {
	net.Conn
	rig  *rig
	addr string
}

func (r *rig) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if addr == r.down {
		addr = "down:1"
	}
	nc, err := r.network.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c := &countedConn{nc, r, addr}
	r.open[addr] = append(r.open[addr], c)
	r.peak, r.dials = max(r.peak, len(r.open[addr])), r.dials+1
	return c, nil
}

func (c *countedConn) Write(p []byte) (int, error) {
	c.rig.mu.Lock()
	muted := c.rig.muted == c.addr
	c.rig.mu.Unlock()
	if muted {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *countedConn) Read(p []byte) (int, error) {
	c.rig.mu.Lock()
	perByte := c.rig.perByte
	c.rig.mu.Unlock()
	if perByte == 0 {
		return c.Conn.Read(p)
	}
	n, err := c.Conn.Read(p[:min(len(p), 16<<10)])
	time.Sleep(time.Duration(n) * perByte)
	return n, err
}

func (c *countedConn) Close() error {
	c.rig.mu.Lock()
	defer c.rig.mu.Unlock()
	c.rig.open[c.addr] = slices.DeleteFunc(c.rig.open[c.addr], func(other net.Conn) bool { return other == c })
	return c.Conn.Close()
}

func (r *rig) connections() (open, peak, dials int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, conns := range r.open {
		open += len(conns)
	}
	return open, r.peak, r.dials
}

// stopBroker closes the daemon's connections to a broker, and refuses new ones until the result is called.
func (r *rig) stopBroker(id int32) (start func()) {
	r.mu.Lock()
	r.down = r.dir.Table().Broker(id).Addr
	conns := slices.Clone(r.open[r.down])
	r.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.down = ""
	}
}

func (r *rig) log(partition int32) fetch.Log {
	id, _, _ := r.dir.LookupName(topic)
	return fetch.Log{Topic: topic, TopicID: id, Partition: partition}
}

// produce writes a batch with one record of the given size to each partition.
func (r *rig) produce(size int, partitions ...int32) {
	r.t.Helper()
	records := make([]*kgo.Record, len(partitions))
	for i, p := range partitions {
		records[i] = &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, size)}
	}
	require.NoError(r.t, r.producer.ProduceSync(r.t.Context(), records...).FirstErr())
}

func upTo(n int32) []int32 {
	all := make([]int32, n)
	for i := range all {
		all[i] = int32(i)
	}
	return all
}

func (r *rig) request(partition int32, offset int64, wait time.Duration) cache.FetchRequest {
	return cache.FetchRequest{Log: r.log(partition), Offset: offset, MaxBytes: 1 << 20, Wait: wait}
}

func (r *rig) fetch(partition int32, offset int64, wait time.Duration) cache.FetchResponse {
	return r.source.Fetch(r.t.Context(), r.request(partition, offset, wait))
}

// await begins a call at the end of a log.
func (r *rig) await(partition int32, offset int64) <-chan cache.FetchResponse {
	done := make(chan cache.FetchResponse, 1)
	go func() { done <- r.fetch(partition, offset, forever) }()
	return done
}

// follow reads a log up to an offset as the cache does, and returns the bytes that it got.
func (r *rig) follow(q cache.FetchRequest, end int64) (bytes int) {
	for deadline := time.Now().Add(bubble.Timeout); q.Offset < end; {
		resp := r.source.Fetch(r.t.Context(), q)
		if resp.Code != 0 || time.Now().After(deadline) {
			r.t.Errorf("partition %d stops at offset %d with code %d", q.Partition, q.Offset, resp.Code)
			break
		}
		if len(resp.Records) > 0 {
			if first := firstOffset(resp.Records); first != q.Offset {
				r.t.Errorf("partition %d: got offset %d for %d", q.Partition, first, q.Offset)
			}
			q.Offset, bytes = split.ExtentOf(resp.Records).Next, bytes+len(resp.Records)
		}
		if q.Wait = 5 * time.Second; q.Offset < logEnd(&resp, q.Committed) {
			q.Wait = 0
		}
	}
	return bytes
}

func firstOffset(records []byte) int64 {
	var b kmsg.RecordBatch
	_ = b.ReadFrom(records)
	return b.FirstOffset
}

func requireRecords(t *testing.T, resp cache.FetchResponse, from, to int64) {
	t.Helper()
	require.Zero(t, resp.Code)
	require.NotEmpty(t, resp.Records)
	require.Equal(t, [2]int64{from, to}, [2]int64{firstOffset(resp.Records), split.ExtentOf(resp.Records).Next})
}

func (r *rig) fetchedBytes() int {
	stats := r.source.Stats()
	return int(stats.SameRackBytes + stats.OtherRackBytes)
}

// respondWith returns a response that edit fills in for each partition of the request.
func respondWith(req *kmsg.FetchRequest, edit func(*kmsg.FetchRequestTopicPartition, *kmsg.FetchResponseTopicPartition)) *kmsg.FetchResponse {
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	for _, t := range req.Topics {
		out := kmsg.FetchResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for i := range t.Partitions {
			p := kmsg.NewFetchResponseTopicPartition()
			p.Partition = t.Partitions[i].Partition
			edit(&t.Partitions[i], &p)
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
