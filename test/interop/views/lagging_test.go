package views

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// Consumers of a view and of key ranges read a backlog of three times the smallest cache at different speeds, and the daemon is killed
// while the slow ones are under way.
func TestConsumersOutOfStep(t *testing.T) {
	t.Parallel()
	for _, spill := range []bool{false, true} {
		t.Run(fmt.Sprint("spill=", spill), func(t *testing.T) {
			t.Parallel()
			s := setup{factor: 4, daemonArgs: []string{"--view-cache-bytes", fmt.Sprint(16 << 20)}}
			if spill {
				s.daemonArgs = append(s.daemonArgs, "--view-spill-dir", t.TempDir())
			}
			r := startRig(t, s)
			records := r.writeRandom(1, 12_000, 4<<10)
			var consumers []*stepper
			for p := range r.size {
				consumers = append(consumers, r.stepper(r.view, int32(p), records, func(record *kgo.Record) bool { return r.partitionOf(record.Key) == p }))
			}
			consumers = append(consumers, r.filtering(records, keyrange.Range{Hi: 1<<30 - 1}), r.filtering(records, keyrange.Range{Lo: 1 << 31, Hi: 1<<32 - 1}))
			advance := func(percent ...int) {
				for i, c := range consumers {
					c.readTo(len(c.want) * percent[i] / 100)
				}
			}
			advance(1, 1, 1, 1, 1, 1)
			advance(100, 50, 20, 5, 90, 10)
			advance(100, 70, 60, 30, 90, 40)
			assert.Equal(t, spill, r.Metric("coordinatord_view_spill_written_bytes_total") > 0)
			r.Daemons.Kill()
			require.NoError(t, r.Daemons.Start(t.Context()))
			advance(100, 100, 100, 100, 100, 100)
		})
	}
}

// The cache has the records of the old topic at the same offsets, under the same leader epoch.
func TestFilteredFetchOfARecreatedTopic(t *testing.T) {
	t.Parallel()
	r, half := startRig(t, setup{factor: 2}), keyrange.Range{Hi: 1<<31 - 1}
	old := r.filtering(r.writeRandom(1, 200, 100), half)
	old.readTo(len(old.want)) // it goes on fetching
	admin := kadm.NewClient(r.Direct)
	r.DeleteTopic(r.Topic)
	r.Await("the topic is created again", func(c *assert.CollectT) {
		_, err := admin.CreateTopic(t.Context(), 1, 1, nil, r.Topic)
		require.NoError(c, err)
	})
	r.Direct = testbed.NewClient(t, r.Kafka.Bootstrap(), kgo.DefaultProduceTopic(r.Topic), kgo.UnknownTopicRetries(-1))
	records := r.writeRandom(2, 300, 100)
	lab.Pause(t.Context(), cache.MaxStale)
	for _, options := range [][]kgo.Opt{{byName}, nil} {
		c := r.filtering(records, half, options...)
		c.readTo(len(c.want))
	}
}

// byName makes a client name topics in its fetches, and not their ids.
var byName = kgo.MaxVersions(kversion.V2_8_0())

// writeRandom writes records whose values all differ.
func (r *rig) writeRandom(seed byte, n, valueBytes int) (records []*kgo.Record) {
	rng := rand.NewChaCha8([32]byte{seed})
	for i := range n {
		records = append(records, &kgo.Record{Key: fmt.Append(nil, "k", i), Value: make([]byte, valueBytes)})
		rng.Read(records[i].Value)
	}
	require.NoError(r.T, r.Direct.ProduceSync(r.T.Context(), records...).FirstErr())
	return records
}

// stepper is a consumer of one partition that reads only when it is told to.
type stepper struct {
	t      *testing.T
	client *kgo.Client
	own    func(*kgo.Record) bool
	strict bool // it gets no other records than its own
	want   []*kgo.Record
	read   int
}

func (r *rig) stepper(topic string, partition int32, all []*kgo.Record, own func(*kgo.Record) bool, options ...kgo.Opt) *stepper {
	s := &stepper{t: r.T, own: own, strict: topic == r.view}
	s.client = testbed.NewClient(r.T, r.Daemons.Bootstrap(), append(options, kgo.FetchMaxPartitionBytes(200_000),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(0)}}))...)
	for _, record := range all {
		if own(record) {
			s.want = append(s.want, record)
		}
	}
	return s
}

// filtering returns a consumer of a key range of the topic's partition 0.
func (r *rig) filtering(all []*kgo.Record, slots keyrange.Range, options ...kgo.Opt) *stepper {
	rack, _ := krframe.FitRack(&krframe.Filter{Topics: []krframe.FilterTopic{
		{Topic: r.Topic, Partitions: []krframe.FilterPartition{{Ranges: []keyrange.Range{slots}}}},
	}})
	own := func(record *kgo.Record) bool { return slots.Has(keyrange.Slot(record.Key, record.Offset)) }
	return r.stepper(r.Topic, 0, all, own, append(options, kgo.Rack(rack))...)
}

// readTo reads until the consumer has had so many of its records.
func (s *stepper) readTo(count int) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), testbed.Patience)
	defer cancel()
	for s.read < count {
		fetches := s.client.PollRecords(ctx, count-s.read)
		require.NoError(s.t, fetches.Err())
		for got := range fetches.RecordsAll() {
			if s.strict || s.own(got) {
				want := s.want[s.read]
				require.Equal(s.t, want.Offset, got.Offset)
				require.Equal(s.t, crc32.ChecksumIEEE(want.Value), crc32.ChecksumIEEE(got.Value), "the value at offset %d", got.Offset)
				s.read++
			}
		}
	}
}
