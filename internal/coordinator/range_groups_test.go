package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// ends returns the log ends for a commit of a range group that reaches these offsets, by partition.
func (w *world) ends(at ...int64) []int64 {
	t := image.OffsetTopic{Name: orders.Name, ID: orders.ID, Partitions: make([]image.OffsetPartition, len(at))}
	for p := range at {
		t.Partitions[p].Partition = int32(p)
	}
	w.loop.resolver.FindEnds("g", []image.OffsetTopic{t}, at)
	return at
}

func (w *world) asked() (partitions []int32) {
	for _, q := range w.kafka.questions() {
		require.Equal(w.t, event.Ask{Group: "g", Topic: orders.Name, ID: orders.ID, Partition: q.Partition, At: event.AskLatest}, q)
		partitions = append(partitions, q.Partition)
	}
	return partitions
}

// TestEndsOfLogs: Kafka is asked only beyond what is known, and not again at once where it did not tell.
func TestEndsOfLogs(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		w.kafka.set(func() { w.kafka.ends = map[int32]int64{0: 10, 1: 20, 2: 30} })
		require.Equal(t, []int64{-1, -1}, w.ends(5, 5), "only the leader asks")
		require.Empty(t, w.asked())
		w.lead()
		synctest.Wait()
		require.Equal(t, []int64{10, 20}, w.ends(5, 20))
		require.Equal(t, []int32{0, 1}, w.asked())
		require.Equal(t, []int64{10, 20, 30}, w.ends(10, 7, 8))
		require.Equal(t, []int32{2}, w.asked(), "the others reach no further than what is known")
		w.kafka.set(func() { w.kafka.ends[0] = 12 })
		require.Equal(t, []int64{12, 20}, w.ends(11, -1))
		require.Equal(t, []int32{0}, w.asked())
		require.Equal(t, []int64{12, 20}, w.ends(13, 20), "beyond the end, and the machine is told where that is")
		require.Equal(t, []int32{0}, w.asked())

		w.kafka.set(func() { w.kafka.fails[0], w.kafka.ends[1] = true, 25 })
		require.Equal(t, []int64{-1, 25}, w.ends(14, 21), "the others are answered")
		require.Equal(t, []int32{0, 1}, w.asked())
		require.Equal(t, []int64{-1, 25}, w.ends(14, 21))
		require.Empty(t, w.asked(), "Kafka is left alone for a moment")
		require.Equal(t, []int64{12}, w.ends(12), "what was known is still good")
		w.clock.advance(resolver.LogEndBackoff)
		w.kafka.set(func() { w.kafka.fails[0], w.kafka.ends[0] = false, 14 })
		require.Equal(t, []int64{14}, w.ends(14))
		require.Equal(t, []int32{0}, w.asked())
		require.Nil(t, w.ends(), "nothing is wanted")
	})
}

func TestAnswerHasTheCachedEnds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		w.kafka.set(func() { w.kafka.ends = map[int32]int64{0: 10} })
		w.lead()
		synctest.Wait()
		w.ends(5)
		answer, _, ok := w.loop.resolver.Resolve(new(protocol.Question))
		require.True(t, ok)
		topic := image.RangeTopic{Name: orders.Name, ID: orders.ID, Compact: []image.CompactRange{{End: 7, Count: 1}}}
		require.True(t, answer.CachedEnds(&topic))
		require.EqualValues(t, 10, topic.Compact[0].End)
	})
}

// TestEndsAreWaitedForOnlySoLong: a commit is not held up by a Kafka that does not answer.
func TestEndsAreWaitedForOnlySoLong(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t, func(c *Config) { c.EndTimeout = 20 * time.Millisecond })
		w.lead()
		synctest.Wait()
		w.kafka.set(func() { w.kafka.hold = make(chan struct{}) })
		require.Equal(t, []int64{-1}, w.ends(5))
	})
}

// makeRangeGroup makes a group a range group with a member for each list of topics, as the log of another leader would.
func (w *world) makeRangeGroup(name string, sequence uint64, topics ...[]string) {
	w.t.Helper()
	r := &image.RangeUpdate{Group: name, Sequence: sequence, Begin: sequence == 1, ProtocolType: "consumer", Generation: 1}
	for i, list := range topics {
		id := string(rune('a' + i))
		r.Members = append(r.Members, image.RangeMember{
			Member: image.MemberImage{MemberID: id, SessionTimeout: 45_000, RebalanceTimeout: 60_000, Protocols: []image.Protocol{{Name: "keyrange"}}},
			Topics: list, Generation: 1, Workers: []image.WorkerImage{{Number: 0, ID: "w-" + id, Weight: 100}},
		})
	}
	w.apply(r)
}

// apply commits a record that this process did not propose.
func (w *world) apply(r image.Record) {
	w.t.Helper()
	w.log.mu.Lock()
	w.log.index++
	cmd := image.AppendRecord(nil, r)
	w.log.history = append(w.log.history, cmd)
	w.loop.Apply(Batch{Index: w.log.index, Commands: [][]byte{cmd}})
	w.log.mu.Unlock()
	synctest.Wait()
}

// TestTopicsOfRangeGroupsAreFollowed: what members subscribe to is known to the image soon after it exists, grows, or is
// another topic, also while nothing is committed to it.
func TestTopicsOfRangeGroupsAreFollowed(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead()
		synctest.Wait()
		require.False(t, w.loop.core.assigned.isRange("g"))
		require.Nil(t, w.loop.core.assigned.subscribed())
		w.makeRangeGroup("g", 1, []string{"orders", "later"}, []string{"orders"})
		require.True(t, w.loop.core.assigned.isRange("g"))
		require.False(t, w.loop.core.assigned.isRange("h"))
		require.Equal(t, []string{"later", "orders"}, w.loop.core.assigned.subscribed())
		known := func(name string) Topic {
			topic, _ := w.loop.core.topics.ByName(name)
			return topic
		}
		follow := func() { w.round(5 * time.Second) }
		w.clock.requireTimer(t, 5*time.Second)
		require.Equal(t, orders, known("orders"), "at once, as the cache has it")
		require.Zero(t, known("later"))
		later := Topic{Name: "later", ID: image.TopicID{8}, Partitions: 2}
		w.topics.set(func() { w.topics.kafka["later"] = later })
		follow()
		require.Equal(t, later, known("later"))
		grown := orders
		grown.Partitions = 9
		w.topics.set(func() { w.topics.kafka["orders"] = grown })
		follow()
		require.Equal(t, grown, known("orders"))
		w.topics.set(func() { w.topics.mute = map[string]bool{"later": true} })
		again := Topic{Name: "orders", ID: image.TopicID{77}, Partitions: 1}
		w.topics.set(func() { w.topics.kafka["orders"] = again })
		follow()
		require.Equal(t, again, known("orders"), "one that Kafka does not answer for hides no other")

		// The end of sharing is the end of the questions.
		w.apply(&image.RangeUpdate{Group: "g", Sequence: 2, End: true, Removed: []string{"a", "b"}})
		require.False(t, w.loop.core.assigned.isRange("g"))
		require.Nil(t, w.loop.core.assigned.subscribed())
	})
}

// TestRangeGroupsAreFoundInTheCopy: a node that starts from its copy reads requests as the one before did.
func TestRangeGroupsAreFoundInTheCopy(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		w.makeRangeGroup("g", 1, []string{"orders"})
		kept := make(copyOf)
		kept.collect(w.loop)
		other := newWorld(t)
		require.NoError(t, other.loop.Load(1, kept.next()))
		require.True(t, other.loop.core.assigned.isRange("g"))
		require.Equal(t, []string{"orders"}, other.loop.core.assigned.subscribed())
		require.NoError(t, other.loop.Load(2, make(copyOf).next()))
		require.False(t, other.loop.core.assigned.isRange("g"))
	})
}

// TestRangeGauges: what an operator is to be warned of.
func TestRangeGauges(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		w.makeRangeGroup("g", 1, []string{"orders"}, []string{"orders"})
		w.loop.RefreshMetrics(t.Context())
		values := gather(t, w)
		require.InDelta(t, 1, values["coordinatord_shared_groups"], 0)
		require.InDelta(t, 2, values["coordinatord_shared_workers"], 0)
		require.Zero(t, values["coordinatord_shared_drains"])
	})
}

func gather(t *testing.T, w *world) map[string]float64 {
	t.Helper()
	families, err := w.reg.Gather()
	require.NoError(t, err)
	out := make(map[string]float64)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if g := m.GetGauge(); g != nil && len(m.GetLabel()) == 0 {
				out[f.GetName()] = g.GetValue()
			}
		}
	}
	return out
}
