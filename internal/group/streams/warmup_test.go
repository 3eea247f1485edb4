package streams_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// warming returns a, which runs both tasks, and b, which warms up task 1.
func warming(t *testing.T, change ...func(*group.Config)) (w *world, a, b *thread, asks *[]event.Ask) {
	t.Helper()
	w, asks = newWorld(t, change...), new([]event.Ask)
	w.OnAsks = func(list []event.Ask) { *asks = append(*asks, list...) }
	w.config.Warmups = 2
	a, b = w.thread("a").join("e=2 {a0 a1}"), w.thread("b").join("e=3 {w1}")
	a.beat("e=3")
	return w, a, b, asks
}

// answer gives all lookups this end.
func (w *world) answer(asks *[]event.Ask, end int64) {
	listed := event.OffsetsListed{Group: "g"}
	for _, ask := range *asks {
		listed.Answers = append(listed.Answers, event.ListedOffset{Ask: ask, Offset: end})
	}
	*asks = nil
	w.Step(listed)
}

func TestATaskStaysUntilItsWarmUpHasCaughtUp(t *testing.T) {
	w, a, b, _ := warming(t)
	require.Equal(t, [...]int{2, 0, 1}, w.Replica.Stats().TasksByRole)
	require.Equal(t, time.Second, b.last.TaskOffsetInterval)
	b.beat("e=3", runs("w1"), restored(1, 89_999, 100_000))
	lag, known := w.describe().Streams.Lag(1, tasks.ID{Subtopology: "0", Partition: 1})
	require.True(t, known)
	require.Equal(t, int64(10_001), lag)
	w.Advance(20 * time.Second)
	b.beat("e=3")
	a.beat("e=3")

	b.beat("e=4", restored(1, 90_000, 100_000))
	a.beat("e=3 {a0}")
	b.beat("e=4")
	a.beat("e=4", runs("a0"))
	b.beat("e=4 {a1}")
	require.Equal(t, time.Minute, b.last.TaskOffsetInterval)
}

func TestASmallStoreMovesWithoutAReport(t *testing.T) {
	w, a, b, asks := warming(t)
	require.Len(t, *asks, 2)
	w.answer(asks, 10_001)
	b.beat("e=3")
	require.Empty(t, *asks)
	w.Advance(time.Second)
	b.beat("e=3")
	w.answer(asks, 10_000)
	b.beat("e=4")
	a.beat("e=3 {a0}")
	a.beat("e=4", runs("a0"))
	b.beat("e=4 {a1}")

	b.leave()
	a.beat("e=5 {a0 a1}")
	w.Advance(5 * time.Second)
	b.join("e=6 {w1}") // the store may have grown since
}

func TestAWarmUpThatReportsNothingEnds(t *testing.T) {
	w, _, b, asks := warming(t)
	for range tasks.Patience / time.Second {
		w.answer(asks, 100_000)
		b.beat("e=3", runs("w1"))
		w.Advance(time.Second)
	}
	b.beat("e=4")
}

func TestEndsLastUntilTheNextHeartbeat(t *testing.T) {
	const interval = 15 * time.Second
	w, _, b, asks := warming(t, func(c *group.Config) { c.Streams.HeartbeatInterval, c.Streams.RebalanceInterval = interval, 0 })
	w.answer(asks, 10_000)
	w.Advance(interval)
	b.beat("e=4")
}

func TestAWarmUpWaitsWhileKafkaIsAway(t *testing.T) {
	w, a, b, asks := warming(t)
	w.answer(asks, 100_000)
	b.beat("e=3", runs("w1"))
	w.away = true
	for range 3 * tasks.Patience / time.Second {
		w.Advance(time.Second)
		a.beat("e=3")
		b.beat("e=3")
	}
	w.away = false
	w.answer(asks, 100_000)
	b.beat("e=3")
}

func TestANewLeaderAsksForTaskOffsetsOnce(t *testing.T) {
	w, a, b, _ := warming(t)
	w.Failover(true)
	a.beat("e=3 {a0 a1}")
	b.beat("14 The coordinator needs the member's tasks and task offsets.")
	b.beat("e=3 {w1}", runs("w1"))
	b.beat("e=4", restored(1, 5, 5))
}
