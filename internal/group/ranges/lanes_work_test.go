package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// wideWorld has four consumers of 50 records a second on 12 partitions, of which only the first gets records.
func wideWorld(t *testing.T, options ...func(*group.Config)) *laneWorld {
	t.Helper()
	w := newLaneWorld(t, options...)
	w.topic("t", 1, 12)
	for p := range int32(12) {
		w.logOf("t", p)[1] = 0
	}
	w.rate, w.batchTime = 1, time.Second
	w.spreads = true
	w.add(4)
	w.run(30 * time.Second)
	require.False(t, w.image().IsRange(), "a group that keeps up stays as it is")
	return w
}

func roundRobin(r event.JoinResult, partitions int32) (out []image.Assignment) {
	for i, m := range r.Members {
		set := consumerproto.PartitionSet{Topic: "t"}
		for p := int32(i); p < partitions; p += int32(len(r.Members)) {
			set.Partitions = append(set.Partitions, p)
		}
		out = append(out, image.Assignment{MemberID: m.MemberID, Bytes: consumerproto.EncodeAssignment([]consumerproto.PartitionSet{set})})
	}
	return out
}

func (w *laneWorld) burst(records int) {
	rate := w.rate
	w.rate = records
	w.run(laneStep)
	w.rate = rate
}

func TestAHotPartitionIsSplitAmongFewerMembersAndMergedWhenItHasCooled(t *testing.T) {
	w := wideWorld(t)
	w.burst(10_000)
	w.run(25 * time.Second)
	require.Equal(t, 4, w.atWork(3*time.Second), w.picture())
	require.Equal(t, 1, w.describe().Lanes.Split, "quiet partitions stay whole")
	require.Equal(t, w.Config.MaxOwners, w.describe().Lanes.Useful)

	w.add(1)
	w.run(8 * time.Second)
	require.Equal(t, 5, w.atWork(3*time.Second), "an added member goes where the work is")

	w.run(2 * time.Minute)
	require.Zero(t, w.describe().Lanes.Split, w.notes())
	require.Equal(t, 5, w.working())
	require.Zero(t, w.finish())
}

func TestABacklogIsSharedBesideALargeIdleTopic(t *testing.T) {
	w := newLaneWorld(t)
	w.topic("u", 2, 20)
	for p := range int32(20) {
		w.logOf("u", p)[1] = 0
	}
	w.topics = []string{"t", "u"}
	w.rate, w.batchTime = 1, time.Second
	w.add(8)
	w.burst(20_000)
	w.run(35 * time.Second)
	require.Equal(t, 8, w.atWork(3*time.Second), w.picture())
	require.Equal(t, 1, w.describe().Lanes.Split)
}

func TestABacklogSplitsNothingIfCountsDecide(t *testing.T) {
	w := wideWorld(t, func(c *group.Config) { c.SplitByCounts = true })
	w.burst(10_000)
	w.run(time.Minute)
	require.False(t, w.image().IsRange())
}

func TestALongPollIsNotAwaitedTwice(t *testing.T) {
	w := wideWorld(t)
	w.rate, w.batchTime = 0, 20*time.Second
	w.burst(10_000)
	w.run(45 * time.Second)
	require.Equal(t, 1, w.describe().Lanes.Split)
}

func TestAMemberIsNotRebalancedIfItsPollsOutlastItsTimeout(t *testing.T) {
	w := wideWorld(t)
	w.rate, w.rebalance = 0, 20*time.Second
	for _, c := range w.consumers {
		c.commit()
		c.join()
	}
	w.run(5 * time.Second)
	joins := w.joins
	w.batchTime = 30 * time.Second
	w.burst(10_000)
	w.run(3 * time.Minute)
	require.Equal(t, joins, w.joins)
	require.Contains(t, w.notes(), "cannot be split")
}

func TestLaterMembersDoNotPostponeTheLanesOfEarlierOnes(t *testing.T) {
	w := newLaneWorld(t)
	w.refresh = lane.RefreshThrottled
	for range 7 {
		w.add(1)
		w.run(2 * time.Second)
	}
	require.GreaterOrEqual(t, w.atWork(time.Second), 3, w.picture())
	require.Zero(t, w.finish())
}

func TestASteadilyHotPartitionStaysSplit(t *testing.T) {
	w := wideWorld(t)
	w.rate = 12
	w.run(90 * time.Second)
	joins := w.joins
	w.run(3 * time.Minute)
	require.Equal(t, joins, w.joins)
	require.Greater(t, slices.Index(w.processed, 0), len(w.keys)-300, "the group keeps up")
}

func TestAHotPartitionThatCannotBeSplitLimitsTheConsumersOfUse(t *testing.T) {
	w := wideWorld(t)
	w.denied = true
	w.burst(10_000)
	w.run(40 * time.Second)
	require.Zero(t, w.describe().Lanes.Split)
	require.Contains(t, w.notes(), "may not read topic t")
	require.Equal(t, 1, w.describe().Lanes.Useful, w.notes())
}

func TestABacklogOfOneKeyIsNotSplit(t *testing.T) {
	w := wideWorld(t)
	w.rate = 0
	for range 10_000 {
		w.keys = append(w.keys, 7)
		w.arrived, w.processed = append(w.arrived, w.Now), append(w.processed, 0)
	}
	w.run(40 * time.Second)
	require.Zero(t, w.describe().Lanes.Split)
	require.Equal(t, 1, w.describe().Lanes.Useful)
	require.Contains(t, w.notes(), "one key in")
}

func TestOnlyGroupsWithLanesAndProgressAskForLogEnds(t *testing.T) {
	w := wideWorld(t)
	lookups := func() (n int) {
		w.run(30 * time.Second)
		queue := w.OnLookups
		defer func() { w.OnLookups = queue }()
		w.OnLookups = func(l event.LaneLookups) {
			n += len(l.Backlogs)
			queue(l)
		}
		w.run(10 * time.Second)
		return n
	}
	require.Equal(t, 10, lookups(), "one partition, once a second")
	w.rate = 0
	require.Zero(t, lookups())
	w.rate = 1
	w.setMode(lane.Off)
	require.Zero(t, lookups())
}
