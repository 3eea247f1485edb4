package worker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

var filterFlags = []string{
	"--group.keyrange.isolation", "read_committed", "--group.keyrange.hot.slot.permille", "0", "--group.keyrange.max.owners.per.partition", "64",
}

func TestFilteredFetchOnKafka(t *testing.T) {
	d := beside(t, startKafka(t), slices.Concat(quickRebalances, filterFlags)...)
	run := func(name string, partitions int32, scenario func(*sharers)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(newSharers(t, d, partitions))
		})
	}
	run("joins, leaves and a kill on one partition", 1, (*sharers).churn)
	run("joins, leaves and a kill on three partitions", 3, (*sharers).churn)
	run("backlog", 1, func(s *sharers) { s.backlog(64, 64_000) })
	run("hot key", 1, (*sharers).hotKey)
	run("codecs", 1, (*sharers).codecs)
	run("transactions", 1, (*sharers).transactions)
}

func TestFilteredFetchOnTheStandIn(t *testing.T) {
	t.Parallel()
	s := newSharers(t, newDev(t, "t:1", filterFlags...), 1)
	s.backlog(8, 4000)
	s.hotKey()
}

// sharers are processes of one worker each that share a topic through the daemon.
type sharers struct {
	*pipeline
	log      *runs
	members  []*started
	fetched  batchBytes
	produced map[string][]int64 // in the form of runs.noGap
	records  int
}

func newSharers(t *testing.T, d *dev, partitions int32) *sharers {
	return &sharers{pipeline: newPipeline(t, d, partitions), log: newRuns(), produced: map[string][]int64{}}
}

func (s *sharers) join(id string, session time.Duration) *started {
	cfg := s.config(s.name, s.log, id)
	cfg.Topics, cfg.SessionTimeout, cfg.Options = []string{s.name}, session, []kgo.Opt{kgo.WithHooks(&s.fetched)}
	return start(s.t, cfg)
}

func (s *sharers) grow(to int) {
	for len(s.members) < to {
		s.members = append(s.members, s.join(fmt.Sprint("w", len(s.members)), 5*time.Minute))
	}
}

// settle waits until each of n members filters a part of partition 0, and no slot is in two filters.
func (s *sharers) settle(n int) {
	s.grow(n)
	s.until("the filters divide the partition", func() bool {
		var slots uint64
		for _, m := range s.members {
			m.mu.Lock()
			ranges := m.member.filter.Ranges(s.name, 0)
			m.mu.Unlock()
			if ranges == nil {
				return false
			}
			for _, r := range ranges {
				slots += r.Size()
			}
		}
		return slots == keyrange.Whole().Size()
	})
}

// expect notes records that the members must handle.
func (s *sharers) expect(records []*kgo.Record) {
	for _, r := range records {
		if r.Key != nil { // Null keys have no order.
			k := fmt.Sprintf("%s/%d/%s", r.Topic, r.Partition, r.Key)
			s.produced[k] = append(s.produced[k], r.Offset)
		}
		s.records++
	}
}

func (s *sharers) send(keys []string, opts ...kgo.Opt) {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.bootstrap))...)
	require.NoError(s.t, err)
	defer cl.Close()
	var records []*kgo.Record
	for _, k := range keys {
		r := &kgo.Record{Topic: s.name, Value: make([]byte, 100)}
		if k != "" {
			r.Key = []byte(k)
		}
		records = append(records, r)
	}
	require.NoError(s.t, cl.ProduceSync(s.t.Context(), records...).FirstErr())
	s.expect(records)
}

var uncompressed = kgo.ProducerBatchCompression(kgo.NoCompression())

// verify waits until the group has committed the log end offsets, and requires exactly the expected records, each key in order.
func (s *sharers) verify() {
	s.t.Helper()
	for partition, end := range s.stableEnds(s.name) {
		s.committed(s.name, s.name, partition, end)
	}
	s.log.noGap(s.t, s.produced)
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	require.Equal(s.t, s.records, s.log.done())
}

func (s *sharers) churn() {
	sendUntil := func(what string, ok func() bool) {
		s.poll(what, 50*time.Millisecond, func() bool {
			s.send(keys(200, 200))
			return ok()
		})
	}
	s.grow(1)
	sendUntil("one member works", func() bool { return len(s.log.workers()) == 1 })
	s.grow(8)
	sendUntil("eight members work, some with a filter", func() bool {
		return len(s.log.workers()) == 8 && slices.ContainsFunc(s.members, func(m *started) bool {
			return slices.ContainsFunc(m.Status().Ranges, func(r RangeStatus) bool { return r.Filtered })
		})
	})
	for _, m := range s.members[1:] {
		s.send(keys(200, 200))
		require.NoError(s.t, m.stop())
	}
	s.verify()
	s.log.once(s.t)
	s.log.orderly(s.t)

	killed := s.join("killed", 3*time.Second)
	sendUntil("a second member works", func() bool { return s.log.workers()["killed"] > 100 })
	close(killed.crash)
	next(s.t, killed.done)
	s.send(keys(200, 200))
	s.verify()
	require.NoError(s.t, s.members[0].stop())
	bySurvivors := newRuns()
	for _, r := range s.log.all {
		if r.Worker != "killed" {
			bySurvivors.trace(r)
		}
	}
	bySurvivors.once(s.t)
}

// backlog bounds the bytes that all members together receive for an uncompressed backlog.
func (s *sharers) backlog(members, records int) {
	s.settle(members)
	var written batchBytes
	before := s.fetched.Load()
	s.send(keys(records, records), uncompressed, kgo.ProducerBatchMaxBytes(16<<10), kgo.WithHooks(&written))
	s.log.await(s.t, s.records)
	ratio := float64(s.fetched.Load()-before) / float64(written.Load())
	s.verify()
	s.log.once(s.t)
	s.t.Logf("%d members read the backlog %.2f times", members, ratio)
	require.LessOrEqual(s.t, ratio, 1.3)
}

// batchBytes counts the bytes of produced and fetched batches. It leaves out idle polls, whose number depends on the time.
type batchBytes struct{ atomic.Int64 }

const batchHeader = 61

func (b *batchBytes) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.ProduceBatchMetrics) {
	b.Add(int64(batchHeader + m.CompressedBytes))
}

func (b *batchBytes) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	b.Add(int64(batchHeader + m.CompressedBytes))
}

// hotKey leaves all members but one with nothing but progress markers.
func (s *sharers) hotKey() {
	s.settle(4)
	s.send(slices.Repeat([]string{"hot"}, 100), uncompressed)
	s.verify()
}

func (s *sharers) codecs() {
	s.settle(4)
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		s.send(slices.Concat(keys(500, 50), make([]string, 50)), kgo.ProducerBatchCompression(codec))
		s.send(keys(5, 5), kgo.ProducerBatchCompression(codec))
	}
	s.verify()
	s.log.once(s.t)
}

func (s *sharers) transactions() {
	s.settle(4)
	begin := func(id string) (*kgo.Client, []*kgo.Record) {
		cl := s.client(kgo.TransactionalID(s.name + id))
		s.t.Cleanup(cl.Close)
		require.NoError(s.t, cl.BeginTransaction())
		return cl, s.write(cl, keys(100, 50))
	}
	s.send(keys(100, 50), uncompressed)
	aborting, _ := begin("a")
	committing, records := begin("b")
	s.expect(records)
	s.send(keys(100, 50), uncompressed)
	s.committed(s.name, s.name, 0, 100) // the last stable offset
	require.NoError(s.t, aborting.EndTransaction(s.t.Context(), kgo.TryAbort))
	s.committed(s.name, s.name, 0, 200)
	require.NoError(s.t, committing.EndTransaction(s.t.Context(), kgo.TryCommit))
	s.verify()
	s.feedAborted(keys(100, 50)...)
	s.verify()
	s.log.once(s.t)
}
