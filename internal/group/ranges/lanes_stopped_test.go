package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// stoppedAtTheEnd returns a world whose members have used transactions, and have left right after their last record.
func stoppedAtTheEnd(t *testing.T) *laneWorld {
	w := splitWorld(t, 2)
	w.rate = 0
	w.run(laneStep)
	for _, c := range w.consumers {
		require.Equal(t, image.None, c.transact(c.positions, image.TxnCommitted))
	}
	w.keep(0)
	require.NotContains(t, w.processed, 0)
	require.Positive(t, w.image().LaneSpread())
	return w
}

func TestAGroupThatHasProcessedEverythingReturnsWithoutForce(t *testing.T) {
	for name, meanwhile := range map[string]func(*laneWorld){
		"nothing":     func(*laneWorld) {},
		"election":    func(w *laneWorld) { w.Failover(true) },
		"new records": func(w *laneWorld) { w.rate = 5 },
	} {
		t.Run(name, func(t *testing.T) {
			w := stoppedAtTheEnd(t)
			end := len(w.processed)
			meanwhile(w)
			w.run(5 * time.Second)
			require.Empty(t, w.returnStep(event.ReleaseMerge).WaitsFor)
			require.EqualValues(t, end, w.image().SplitPartitions()[0].Frontier.LowWatermark().Offset)
		})
	}
}

func TestAStoppedGroupPassesNoUnprocessedRecord(t *testing.T) {
	w := slowLane(t)
	w.keep(0)
	spread := w.image().LaneSpread()
	w.run(5 * time.Second)
	require.Equal(t, spread, w.image().LaneSpread())
	w.slowKey = -1
	w.add(2)
	w.run(20 * time.Second)
	require.Zero(t, w.finish())
}

func TestTheLanesOfADroppedTopicAreNotWaitedFor(t *testing.T) {
	w := slowLane(t)
	w.keep(0)
	w.topics = []string{"u"}
	w.add(1)
	w.setMode(lane.Off)
	w.run(10 * time.Second)
	d := w.describe().Lanes
	require.Equal(t, 1, d.Members)
	require.Zero(t, d.Split)
	require.Zero(t, d.Spread)
	require.Contains(t, d.Notes, "topic t keeps its lanes until a member subscribes to it again")

	w.keep(0)
	w.topics, w.slowKey = []string{"t"}, -1
	w.add(1)
	w.awaitWhole()
	w.run(20 * time.Second)
	require.Zero(t, w.finish())
}

func TestABlockedReturnNamesADroppedTopic(t *testing.T) {
	w := slowLane(t)
	c := w.consumers[0]
	require.Equal(t, image.None, c.transact(c.positions, image.TxnCommitted))
	w.keep(0)
	w.topics = []string{"u"}
	w.add(1)
	w.run(10 * time.Second)
	require.Regexp(t, `records of t; .*delete the offsets`, w.returnStep(event.ReleaseMerge).WaitsFor)
	w.do(event.DeleteOffsets{Req: w.Request("delete"), Group: w.group, Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{0}}}})
	w.run(10 * time.Second)
	require.True(t, w.returnStep(event.ReleaseMerge).Merged)
}
