package worker

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// pipeline is a group that writes partition@offset of each input record to an output topic, under the record's key.
type pipeline struct {
	*dev
	name, out string // name is the group and the input topic
	want      map[string][]string
	ends      map[int32]int64
}

var pipelines atomic.Int32

func newPipeline(t *testing.T, d *dev, partitions int32) *pipeline {
	t.Helper()
	name := fmt.Sprint("p", pipelines.Add(1))
	p := &pipeline{dev: &dev{t, d.bootstrap, d.cl}, name: name, out: name + "-out", want: map[string][]string{}, ends: map[int32]int64{}}
	p.create(p.name, partitions, nil)
	p.create(p.out, 2, nil)
	return p
}

func (p *pipeline) create(topic string, partitions int32, configs map[string]*string) {
	_, err := kadm.NewClient(p.cl).CreateTopic(p.t.Context(), partitions, 1, configs, topic)
	require.NoError(p.t, err)
}

func (p *pipeline) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(p.bootstrap), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(100),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...) // The Python member reads no snappy.
	require.NoError(p.t, err)
	return cl
}

func origin(r *kgo.Record) string { return fmt.Sprintf("%d@%d", r.Partition, r.Offset) }

func (p *pipeline) write(cl *kgo.Client, keys []string) []*kgo.Record {
	var records []*kgo.Record
	for _, k := range keys {
		records = append(records, &kgo.Record{Topic: p.name, Key: []byte(k)})
	}
	require.NoError(p.t, cl.ProduceSync(p.t.Context(), records...).FirstErr())
	return records
}

func (p *pipeline) feed(keys ...string) {
	cl := p.client()
	defer cl.Close()
	for _, r := range p.write(cl, keys) {
		p.want[string(r.Key)], p.ends[r.Partition] = append(p.want[string(r.Key)], origin(r)), r.Offset+1
	}
}

// feedAborted writes input that must have no output.
func (p *pipeline) feedAborted(keys ...string) {
	cl := p.client(kgo.TransactionalID(p.name + "-input"))
	defer cl.Close()
	require.NoError(p.t, cl.BeginTransaction())
	p.write(cl, keys)
	require.NoError(p.t, cl.EndTransaction(p.t.Context(), kgo.TryAbort))
	p.stableEnds(p.name)
}

func (p *pipeline) handle(ctx context.Context, r *kgo.Record) error {
	return Produce(ctx, &kgo.Record{Topic: p.out, Key: r.Key, Value: []byte(origin(r))})
}

func (p *pipeline) member(name string) Config {
	return Config{
		Brokers: []string{p.bootstrap}, Group: p.name, Topics: []string{p.name}, Handler: p.handle, Workers: Workers(name, 2), Concurrency: 3,
		ExactlyOnce: true, SessionTimeout: 3 * time.Second, TransactionTimeout: 4 * time.Second,
		Backoff: func(int) time.Duration { return 5 * time.Millisecond },
	}
}

func (p *pipeline) until(what string, ok func() bool) {
	p.t.Helper()
	p.poll(what, 20*time.Millisecond, ok)
}

// poll calls ok until it is true, for up to a minute. Unlike require.Eventually it does so on the test's goroutine, so ok may fail the test.
func (p *pipeline) poll(what string, every time.Duration, ok func() bool) {
	p.t.Helper()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for deadline := time.Now().Add(time.Minute); !ok(); <-tick.C {
		require.True(p.t, time.Now().Before(deadline), "timed out waiting for: %s", what)
	}
}

// stableEnds waits until no transaction is open in the topic, and returns the ends of its partitions that are not empty.
func (p *pipeline) stableEnds(topic string) map[int32]int64 {
	adm, ends := kadm.NewClient(p.cl), map[int32]int64{}
	p.until("transactions end", func() bool {
		high, err1 := adm.ListEndOffsets(p.t.Context(), topic)
		stable, err2 := adm.ListCommittedOffsets(p.t.Context(), topic)
		ok := err1 == nil && err2 == nil && high.Error() == nil
		high.Each(func(o kadm.ListedOffset) {
			// The last stable offset is the end: a marker may be written between the two requests.
			end := stable[topic][o.Partition].Offset
			if ok = ok && end >= o.Offset; end > 0 {
				ends[o.Partition] = end
			}
		})
		return ok
	})
	return ends
}

// read returns the committed values of a topic by key.
func (p *pipeline) read(topic string) map[string][]string {
	ends, got := p.stableEnds(topic), map[string][]string{}
	cl := p.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(50*time.Millisecond))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	for len(ends) > 0 {
		fetches := cl.PollFetches(ctx)
		require.NoError(p.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				got[string(r.Key)] = append(got[string(r.Key)], string(r.Value))
			}
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		}
	}
	return got
}

// lowWatermark returns the committed offset of partition 0, or 0 if it cannot be had.
func (p *pipeline) lowWatermark() int64 {
	offsets, _ := kadm.NewClient(p.cl).FetchOffsets(p.t.Context(), p.name)
	return offsets[p.name][0].At
}

// verify waits until all input is committed, and requires its output once and in order.
func (p *pipeline) verify() {
	p.t.Helper()
	for partition, end := range p.ends {
		p.committed(p.name, p.name, partition, end)
	}
	require.Equal(p.t, p.want, p.read(p.out))
}

// cutPoint is a moment of a transaction: before a request reaches the broker, or after the broker has answered it.
type cutPoint struct {
	key   kmsg.Key
	after bool
}

var cutPoints = []cutPoint{{kmsg.Produce, true}, {kmsg.TxnOffsetCommit, true}, {kmsg.EndTxn, false}, {kmsg.EndTxn, true}, {kmsg.OffsetCommit, false}}

func (c cutPoint) String() string {
	if c.after {
		return "after " + c.key.Name()
	}
	return "before " + c.key.Name()
}

// tripwire is a cable that cuts itself at a cutPoint, once.
type tripwire struct {
	cable
	at      atomic.Pointer[cutPoint]
	tripped atomic.Bool
	brief   atomic.Bool // only the one connection breaks
}

func (w *tripwire) option() kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := w.dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &trippingConn{Conn: conn, w: w}, nil
	})
}

func (w *tripwire) trip() (int, error) {
	w.set(!w.brief.Load())
	w.tripped.Store(true)
	return 0, io.EOF
}

type trippingConn struct {
	net.Conn
	w      *tripwire
	doomed atomic.Bool
}

// Write relies on franz-go writing each request with one call.
func (c *trippingConn) Write(b []byte) (int, error) {
	if at := c.w.at.Load(); at != nil && kmsg.Key(binary.BigEndian.Uint16(b[4:])) == at.key && c.w.at.CompareAndSwap(at, nil) {
		if !at.after {
			return c.w.trip()
		}
		c.doomed.Store(true)
	}
	return c.Conn.Write(b)
}

func (c *trippingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.doomed.CompareAndSwap(true, false) {
		return c.w.trip()
	}
	return n, err
}
