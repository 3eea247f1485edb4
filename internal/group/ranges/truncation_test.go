package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// sarama commits leader epoch 0 in transactions, and otherwise the epoch that OffsetFetch once returned.
func TestAStaleEpochInACommitIsNoTruncation(t *testing.T) {
	for _, epoch := range []int32{-1, 1, 0} { // the first two are controls
		w := newLaneWorld(t)
		w.epochs["t-0"], w.epochEnd = 1, 10 // a clean election at offset 10
		w.add(1)
		c := w.consumers[0]
		c.silent = true
		w.run(20 * time.Second)
		w.rate = 0
		w.run(time.Second)
		w.do(&event.Commit{
			Req: w.Request("commit"), Version: 8, Group: w.group, MemberID: c.id, Generation: c.generation, Retention: -1,
			Topics: []image.OffsetTopic{{Name: "t", ID: w.id, Partitions: []image.OffsetPartition{{Offset: c.positions[0], LeaderEpoch: epoch}}}},
		})
		w.add(1)
		w.consumers[1].silent = true
		w.run(15 * time.Second)
		require.Equal(t, 2, w.working())
		c.silent, w.consumers[1].silent = false, false
		require.Zero(t, w.finish(), "repeats after a commit with leader epoch %d", epoch)
	}
}

// Kafka was restored from a disk snapshot, so its leader epoch has not risen.
func TestLanesDoNotWaitBeyondAShrunkenLog(t *testing.T) {
	w := splitWorld(t, 3)
	w.run(10 * time.Second)
	w.rate = 0
	w.run(3 * time.Second)
	w.keys, w.arrived, w.processed = w.keys[:laneKeys], w.arrived[:laneKeys], w.processed[:laneKeys]
	w.run(time.Minute)
	require.LessOrEqual(t, w.committed(0), int64(laneKeys), "the lanes will skip the next records")
}

func TestAStaleEpochRepeatsNothingUnderLoad(t *testing.T) {
	w := newLaneWorld(t)
	w.commitEpoch = 0
	w.add(1)
	for epoch := range int32(3) { // an election before the split, one after it, and one after the merge
		w.run(5500 * time.Millisecond)
		w.epochs["t-0"], w.epochEnd = epoch+1, int64(len(w.keys))
		w.run(300 * time.Millisecond)
		w.Failover(true)
		if epoch == 1 {
			w.keep(1)
		} else {
			w.add(1)
		}
		w.run(15 * time.Second)
		require.Equal(t, len(w.consumers), w.working())
	}
	require.Zero(t, w.finish())
}

func TestAStaleEpochInTheCommitOfALaneIsNoTruncation(t *testing.T) {
	for phase := range time.Duration(3) { // commits come between the election and the next lookup
		w := splitWorld(t, 2)
		w.commitEpoch = 0
		w.run(3 * phase * laneStep)
		w.epochs["t-0"], w.epochEnd = 1, int64(len(w.keys))
		w.run(5 * time.Second)
		require.Zero(t, w.finish())
	}
}

// The daemon has no evidence of its own, and the commit looks like one with a stale epoch.
func TestATruncationJustBeforeASplitLosesNothing(t *testing.T) {
	for _, rate := range []int{0, 5} {
		w := newLaneWorld(t)
		w.commitEpoch, w.validates = 0, true
		w.add(1)
		w.run(10 * time.Second)
		w.keep(0)
		w.epochs["t-0"], w.epochEnd = 1, 200
		clear(w.processed[200:])
		w.commitEpoch, w.rate = 1, rate
		w.add(3)
		w.run(20 * time.Second)
		require.Equal(t, 3, w.working())
		require.Zero(t, w.finish())
	}
}

func TestWorkersReadARegrownLogAgain(t *testing.T) {
	for _, failover := range []bool{false, true} {
		w := newRangeWorld(t, rangeConfig(), 1)
		a := w.worker("a")
		a.rejoin()
		entries := a.entries(0, 500, false, all)
		a.mustCommit(0, entries)
		w.epochs["t-0"], w.epochEnd = 1, 200
		if failover {
			w.Failover(true)
		}
		for i := 0; a.beat() == image.None; i++ {
			require.Less(t, i, 40, "the truncation is not noticed")
			w.pass(time.Second)
		}
		require.NotEmpty(t, a.commit(0, entries).Refused, "a late commit is of the lost log")
		a.rejoin()
		require.Zero(t, a.slots(0), "under a new lease it would go on at 500")
		w.settle(a)
		require.Equal(t, allSlots, a.slots(0))
		require.EqualValues(t, 200, w.part(0).Frontier.LowWatermark().Offset)
		require.Equal(t, 1, w.noticed(event.LogTruncated))
	}
}

func TestAWorkerInheritsNoStepOfALostLog(t *testing.T) {
	for _, lowest := range []int64{100, 500} {
		w, a, b := pair(t, rangeConfig())
		a.mustCommit(0, a.entries(0, lowest, false, all))
		b.mustCommit(0, b.entries(0, 500, false, all))
		a.leave()
		b.leave()
		w.epochs["t-0"], w.epochEnd = 1, 200
		w.worker("c").rejoin()
		high, _ := w.part(0).Frontier.High(keyrange.Whole())
		require.EqualValues(t, 200, high.Offset)
		require.Equal(t, min(lowest, 200), w.part(0).Frontier.LowWatermark().Offset)
	}
}

func TestOnlyAShorterLogLowersAFrontier(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.rejoin()
	a.mustCommit(0, a.entries(0, 900, false, all))
	afterACheck := func() int64 {
		for end := w.Now.Add(w.Config.LogCheck); !w.Now.After(end); {
			w.settle(a)
		}
		return w.part(0).Frontier.LowWatermark().Offset
	}
	w.epochs["t-0"], w.epochEnd = 1, 1000
	require.EqualValues(t, 900, afterACheck(), "a clean election")
	w.logOf("t", 0)[1], w.epochEnd = 800, 700
	require.EqualValues(t, 700, afterACheck(), "a restored broker has begun the same epoch")
	require.Equal(t, 1, w.noticed(event.LogTruncated))
}
