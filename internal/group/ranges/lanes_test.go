package ranges_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// splitWorld returns a world whose partition n consumers share.
func splitWorld(t *testing.T, n int) *laneWorld {
	t.Helper()
	w := newLaneWorld(t)
	w.add(1)
	w.run(2 * time.Second)
	require.False(t, w.image().IsRange(), "one member needs no lanes")
	w.add(n - 1)
	w.run(8 * time.Second)
	require.Equal(t, n, w.working(), w.picture())
	return w
}

func (w *laneWorld) requireWhole() {
	w.T.Helper()
	require.Nil(w.T, w.part(0).Lanes, w.picture())
	require.Equal(w.T, 1, w.working())
}

func TestLanesSplitAndMergeWithoutARepeat(t *testing.T) {
	w := splitWorld(t, 8)
	for _, m := range w.describe().Members {
		require.Len(t, m.Shared.Topics[0].Partitions, 1)
		require.Zero(t, m.Shared.Topics[0].Partitions[0].Partition, "tools see the real partition")
	}
	joins := w.joins
	w.run(30 * time.Second)
	require.Equal(t, joins, w.joins, "a steady group does not rebalance")

	saved := make(grouptest.Copy)
	grouptest.Materialise(w.Leader, saved)
	require.Equal(t, w.Leader.Hash(), grouptest.Rebuilt(saved, w.Config).Hash())
	w.Failover(true)
	w.run(10 * time.Second)
	require.Equal(t, joins, w.joins, "nor after an election")

	w.keep(2)
	w.run(6 * time.Second)
	require.Equal(t, 2, w.working())
	w.keep(1)
	w.run(12 * time.Second)
	w.requireWhole()
	require.Equal(t, [2]int{1, 1}, [2]int{w.noticed(event.LanesSplit), w.noticed(event.LanesMerged)})
	require.True(t, w.image().IsRange(), "a member that was shown lanes must not lead")
	require.Zero(t, w.finish())

	w.keep(0)
	w.run(14 * time.Minute)
	require.NotEmpty(t, w.table().Scope)
	w.run(2 * time.Minute)
	require.Empty(t, w.table().Scope)
}

func TestACommitOfANumberThatIsNotHeldIsDropped(t *testing.T) {
	w := splitWorld(t, 2)
	w.rate = 0
	w.run(3 * time.Second)
	a, b := w.consumers[0], w.consumers[1]
	own, other := slices.Min(slices.Collect(maps.Keys(a.positions))), slices.Min(slices.Collect(maps.Keys(b.positions)))
	before := w.committed(other)

	a.commitOffsets(map[int32]int64{0: 1 << 20, other: 1 << 20, own: 3})
	require.Equal(t, before, w.committed(other))
	require.EqualValues(t, 3, w.committed(own), "a lower commit rewinds its lane")
}

func TestAPartitionStaysWholeUntilItsFirstCommit(t *testing.T) {
	w := newLaneWorld(t)
	w.run(time.Second)
	w.add(3)
	for _, c := range w.consumers {
		c.silent = true
	}
	w.run(10 * time.Second)
	w.requireWhole()
	require.EqualValues(t, -1, w.committed(0), "the member's own reset policy applies")
	require.Contains(t, w.describe().Lanes.Notes[0], "until the group has committed")

	for _, c := range w.consumers {
		c.silent = false
	}
	w.run(8 * time.Second)
	require.Equal(t, 3, w.working())
	w.finish()
}

func TestAnEmptyPartitionNeedsNoCommit(t *testing.T) {
	w := newLaneWorld(t)
	w.rate = 0
	w.add(3)
	for _, c := range w.consumers {
		c.silent = true
	}
	w.run(10 * time.Second)
	require.Equal(t, 3, w.working())
}

// A classic group keeps the host of a static member's first process, as Kafka does, and a restarted pod has another.
func TestLanesAreShownToTheHostOfAMembersLastJoin(t *testing.T) {
	w := newLaneWorld(t)
	w.add(1)
	w.run(2 * time.Second)
	w.consumers[0].client.Host = "/elsewhere"
	w.add(2)
	w.run(10 * time.Second)
	require.Equal(t, 3, w.working(), w.picture())
	require.Zero(t, w.finish())
}

func TestAProducerGetsNoLanes(t *testing.T) {
	w := newLaneWorld(t)
	w.producers = []lane.Client{{ID: "c1", Host: "/h"}}
	w.add(3)
	w.run(10 * time.Second)
	require.Zero(t, w.table().CountOf(w.producers[0]))
	require.Empty(t, w.consumers[0].positions)
	require.Contains(t, w.describe().Members[0].Idle, "client.id of their own")

	w.keep(1)
	w.run(10 * time.Second)
	require.Contains(t, w.consumers[0].positions, int32(0), "it takes over when the lanes' members have left")
	w.finish()
}

func TestALateProducerKeepsItsCount(t *testing.T) {
	w := splitWorld(t, 2)
	w.producers = []lane.Client{{ID: "c1", Host: "/h"}}
	w.add(18)
	w.run(20 * time.Second)
	require.EqualValues(t, 128, w.table().CountOf(w.producers[0]))
	require.NotEmpty(t, w.consumers[0].positions)
	require.Contains(t, w.describe().Lanes.Notes[0], "must keep its partition count")
	require.Zero(t, w.finish())
}

func TestALateProducersGroupIsSplitAgainIntoItsOldLanes(t *testing.T) {
	w := splitWorld(t, 8) // the halves and quarters of the partition get no numbers
	w.producers = []lane.Client{{ID: "c1", Host: "/h"}}
	w.add(12)
	w.run(20 * time.Second)
	w.keep(1)
	w.run(30 * time.Second)
	w.requireWhole()

	w.add(3)
	w.run(20 * time.Second)
	require.EqualValues(t, 128, w.table().CountOf(w.producers[0]))
	require.Equal(t, 4, w.working())
	require.Zero(t, w.finish())
}

func TestNothingIsSplitUnlessTheDaemonMayRead(t *testing.T) {
	w := newLaneWorld(t)
	w.denied = true
	w.add(3)
	w.run(10 * time.Second)
	w.requireWhole()
	require.Nil(t, w.table())
	require.Contains(t, w.describe().Lanes.Notes[0], "may not read topic t")

	w.denied = false
	w.run(20 * time.Second)
	require.Equal(t, 3, w.working())
	w.denied = true
	w.run(20 * time.Second)
	w.requireWhole()
	w.finish()
}

func TestDisablingByForceMergesAtOnceAndCountsRepeats(t *testing.T) {
	w := splitWorld(t, 4)
	w.setMode(lane.Off)
	w.run(10 * time.Second)
	w.requireWhole()
	require.Zero(t, w.describe().Lanes.Repeated)

	w.setMode(lane.On)
	w.run(10 * time.Second)
	w.consumers[1].busyUntil = w.Now.Add(6 * time.Second)
	w.run(5 * time.Second)
	w.forceOff()
	w.run(10 * time.Second)
	w.requireWhole()
	bound := w.describe().Lanes.Repeated
	repeats := int64(w.finish())
	require.Greater(t, repeats, bound/2, "three of four members were ahead")
	require.LessOrEqual(t, repeats, bound)
	require.Equal(t, 1, w.noticed(event.LanesRepeat))
}

func TestNoMergeKeepsTheLanesAlsoThroughAnEmptyGroup(t *testing.T) {
	w := splitWorld(t, 4)
	w.setMode(lane.NoMerge)
	lanes := w.describe().Lanes.Lanes
	w.keep(0)
	w.run(time.Second)
	w.add(1)
	w.run(30 * time.Second)
	require.Len(t, w.consumers[0].positions, lanes)
	require.Zero(t, w.finish())
}

func TestAGroupThatStopsWithUnevenLanesResumesWithoutARepeat(t *testing.T) {
	w := splitWorld(t, 4)
	w.consumers[1].busyUntil = w.Now.Add(time.Minute)
	w.run(5 * time.Second)
	w.keep(0)
	require.False(t, w.image().IsRange())
	w.add(1)
	w.run(30 * time.Second)
	w.requireWhole()
	require.Zero(t, w.finish())
}

// A classic leader would give a later member the split partition whole, from its lowest lane.
func TestAGroupResumesItsLanesAlsoForAMemberOfAnotherTopic(t *testing.T) {
	w := splitWorld(t, 4)
	w.consumers[1].busyUntil = w.Now.Add(time.Minute)
	w.run(5 * time.Second)
	w.keep(0)
	w.topic("u", 2, 1)
	w.do(event.Join{
		Req: w.Request("join"), Version: 3, Group: w.group, SessionTimeout: 45 * time.Second, RebalanceTimeout: time.Minute,
		ProtocolType: "consumer", FreshID: "u", Subscription: &event.Subscription{Topics: []string{"u"}},
		Protocols: []image.Protocol{{Name: "range", Metadata: grouptest.Subscription(0, "u")}},
	})
	w.run(5 * time.Second)
	require.True(t, w.image().IsRange())
	w.add(1)
	w.run(30 * time.Second)
	require.Zero(t, w.finish())
}

func TestNumbersOfADeletedTopicsLanesBecomeNoPartitions(t *testing.T) {
	w := newLaneWorld(t)
	w.add(2)
	for _, c := range w.consumers {
		c.count, c.busyUntil = 128, w.Now.Add(5*time.Second) // from before the topic was recreated
	}
	w.run(5 * time.Second)
	w.consumers[0].join()
	w.run(10 * time.Second)
	require.Len(t, w.image().Ranges.Partitions, 1)
	require.Equal(t, 2, w.working(), w.picture())
}

func TestAGroupWithItsOwnAssignorIsRefused(t *testing.T) {
	w := newLaneWorld(t)
	w.setMode(lane.Default)
	w.do(event.Join{
		Req: w.Request("join"), Group: w.group, SessionTimeout: time.Minute, RebalanceTimeout: time.Minute, ProtocolType: "consumer", FreshID: "id",
		Protocols: []image.Protocol{{Name: "stream", Metadata: grouptest.Subscription(0, "t")}},
	})
	w.run(time.Second)
	refusal := w.setMode(lane.On)
	require.Equal(t, image.InvalidConfig, refusal.Code)
	require.Contains(t, refusal.Message, "views create")
}

func TestAClassicLeaderThatSeesLanesAssignsNone(t *testing.T) {
	w := splitWorld(t, 2)
	w.group = "other"
	c := &plainConsumer{w: w, client: w.consumers[0].client}
	c.join()
	for range 3 {
		w.pass(laneStep)
		c.step()
	}
	require.Equal(t, []int32{0}, slices.Collect(maps.Keys(c.positions)))
	require.Zero(t, w.noticed(event.LanesUnassigned), "the assignment is even")
}

func TestLanesAreReleasedBeforeGrowthReachesTheirNumbers(t *testing.T) {
	w := splitWorld(t, 3)
	w.setMode(lane.NoMerge)
	w.topic("t", 1, 101)
	require.EqualValues(t, 1, w.Leader.Image().Topic("t").Partitions)
	w.run(15 * time.Second)
	require.EqualValues(t, 101, w.Leader.Image().Topic("t").Partitions)
	require.EqualValues(t, 2000, w.table().First)
	require.Zero(t, w.committed(100), "a new partition begins at offset 0")
	require.Zero(t, w.finish())
}

func TestNoDaemonServesALaneUnderTheNumberOfANewPartition(t *testing.T) {
	w := splitWorld(t, 3)
	applied := w.table() // by a daemon that applies a table only when a survey waits for it
	queue := w.OnLookups
	w.OnLookups = func(l event.LaneLookups) {
		queue(l)
		if len(l.Surveys) > 0 {
			applied = w.table()
		}
	}
	w.topic("t", 1, 101)
	for i := 0; w.table().Real(101) == 1; i++ {
		require.Less(t, i, 200, "the new partitions stay hidden")
		_, isLane := applied.Lane(100)
		w.run(laneStep)
		require.False(t, isLane && w.table().Real(101) == 101, "number 100 is a lane at one daemon and a partition at another")
	}
}

func TestATruncationIsFoundAfterTheLogHasRegrown(t *testing.T) {
	w := splitWorld(t, 3)
	w.epochs["t-0"], w.epochEnd, w.served = 1, int64(len(w.keys)), int64(len(w.keys))
	joins := w.joins
	w.run(5 * time.Second)
	require.Equal(t, joins, w.joins, "a clean election revokes nothing")

	// Other records have taken the last 20 offsets.
	w.epochs["t-0"], w.epochEnd, w.served = 2, int64(len(w.keys))-20, int64(len(w.keys))
	clear(w.processed[w.epochEnd:])
	w.run(time.Second + laneStep)
	require.Equal(t, 1, w.noticed(event.LogTruncated))
	w.Failover(true) // the new leader drops late commits too
	w.rate = 0
	w.finish()
}

// An offset without a leader epoch is no evidence of a truncation, so the verified log must include it.
func TestASplitVerifiesTheLogUpToTheCommittedOffset(t *testing.T) {
	w := newLaneWorld(t)
	w.epochs["t-0"] = 1
	w.add(1)
	w.run(2 * time.Second)
	split := false
	w.OnReply = func(replied func(event.Reply)) func(event.Reply) {
		return func(r event.Reply) {
			if replied(r); !split && w.image().IsRange() && w.part(0).Lanes != nil {
				split = true
				require.GreaterOrEqual(t, w.part(0).Lanes.Verified.Offset, w.part(0).Frontier.LowWatermark().Offset)
			}
		}
	}(w.OnReply)
	w.add(1)
	w.run(8 * time.Second)
	require.True(t, split)
}

func TestASlowKeyIsIsolated(t *testing.T) {
	w := splitWorld(t, 4)
	w.rate, w.slowKey = 20, 7 // each key once a second
	w.run(30 * time.Second)
	late := make(map[int]bool)
	for offset, n := range w.processed {
		if n == 0 && w.Now.Sub(w.arrived[offset]) > 2*time.Second {
			late[w.keys[offset]] = true
		}
	}
	require.LessOrEqual(t, len(late), 1+laneKeys/20, w.picture())

	w.run(time.Minute)
	joins := w.joins
	w.run(time.Minute)
	require.Equal(t, joins, w.joins, "the group settles")
	require.Equal(t, 4, w.working())
	require.Zero(t, w.finish())
}

func TestASilentBrokerFailsNoCommitAndBeginsNoMerge(t *testing.T) {
	w := splitWorld(t, 2)
	w.end, w.silent = image.EndUnknown, true
	w.run(6 * time.Second)
	w.keep(1)
	w.run(8 * time.Second)
	joins := w.joins
	w.run(30 * time.Second)
	require.Equal(t, joins, w.joins)
	require.Len(t, w.consumers[0].positions, 2)
	require.Equal(t, 1, slices.Max(w.processed))
	require.Contains(t, w.notes(), "is not merged")
}

// A merged offset gets the verified leader epoch. Beyond that epoch's known end, the member would take a clean election for a truncation.
func TestAMergeWaitsUntilTheLogEndCoversItsOffset(t *testing.T) {
	w := splitWorld(t, 2)
	w.setMode(lane.NoMerge)
	w.keep(1)
	w.run(3 * time.Second)
	w.silent = true
	w.run(time.Second)
	w.consumers[0].commit()
	w.consumers[0].join()
	w.setMode(lane.On)
	w.run(time.Second)
	require.NotNil(t, w.part(0).Lanes)

	w.silent = false
	w.run(20 * time.Second)
	w.requireWhole()
	require.Zero(t, w.finish())
}
