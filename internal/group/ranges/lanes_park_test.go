package ranges_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

const badKey = 7

// runningWorld has members that have committed, and a record of each key in four seconds.
func runningWorld(t *testing.T, members int) *laneWorld {
	t.Helper()
	w := newLaneWorld(t)
	w.add(members)
	w.run(10 * time.Second)
	return w
}

// parkedWorld is a runningWorld in which badKey has several waiting records.
func parkedWorld(t *testing.T, members int) *laneWorld {
	t.Helper()
	w := runningWorld(t, members)
	w.park(badKey)
	w.run(20 * time.Second)
	w.requireWaiting(badKey)
	return w
}

// requireWaiting checks which keys have unprocessed records that are older than five seconds.
func (w *laneWorld) requireWaiting(keys ...int) {
	w.T.Helper()
	var late []int
	for offset, n := range w.processed {
		if n == 0 && w.Now.Sub(w.arrived[offset]) > 5*time.Second {
			late = append(late, w.keys[offset])
		}
	}
	slices.Sort(late)
	require.Equal(w.T, keys, slices.Compact(late), w.picture())
	if first := w.firstWaiting(); first >= 0 {
		require.LessOrEqual(w.T, w.committed(0), first, "the low watermark")
	}
}

func (w *laneWorld) firstWaiting() int64 { return int64(slices.Index(w.processed, 0)) }

func (w *laneWorld) requireSteady() {
	w.T.Helper()
	joins := w.joins
	w.run(40 * time.Second)
	require.Equal(w.T, joins, w.joins, "the group rebalances")
}

func (w *laneWorld) cut() []keyrange.Range { return slices.Collect(w.part(0).Cut()) }

func TestOnlyAParkedKeyWaitsUntilItsRetry(t *testing.T) {
	for _, tc := range []struct {
		members, key  int
		partitions    int32
		lastProcessed bool
	}{{1, badKey, 1, false}, {1, 0, 1, false}, {4, badKey, 1, false}, {2, badKey, 6, false}, {2, badKey, 1, true}} {
		t.Run(fmt.Sprintf("%+v", tc), func(t *testing.T) {
			w := newLaneWorld(t)
			w.spreads, w.lastProcessed = true, tc.lastProcessed
			for p := range tc.partitions {
				w.logOf("t", p)[1] = 0
			}
			w.topic("t", 1, tc.partitions)
			w.add(tc.members)
			w.run(10 * time.Second)
			joins := w.joins
			w.park(tc.key)
			w.run(15 * time.Second)
			require.LessOrEqual(t, w.joins-joins, 2)
			w.requireWaiting(tc.key)
			require.False(t, w.describe().Parked[0].Revoking)
			require.Equal(t, w.firstWaiting()-1, w.describe().Parked[0].Committed)

			w.requireRestorable()
			w.Failover(true)
			w.requireSteady()
			w.requireWaiting(tc.key)
			require.Empty(t, w.describe().Lanes.Notes, "the parked records are no backlog")

			w.retry(tc.key)
			w.run(2 * time.Minute)
			w.requireWaiting()
			require.Equal(t, 1, slices.Max(w.processed))
			if !tc.lastProcessed { // such a client never shows that lanes are level
				require.Len(t, w.cut(), max(1, tc.members/int(tc.partitions)), w.picture())
				require.Zero(t, w.noticed(event.LanesNotMerged))
				require.Zero(t, w.finish())
			}
		})
	}
}

func TestLanesMergeBesideAParkedKey(t *testing.T) {
	for members := 1; members <= 2; members++ {
		w := runningWorld(t, members)
		var keys []int
		for key := 1; key <= 50; key++ {
			keys = append(keys, key)
			w.park(key)
		}
		w.run(15 * time.Second)
		w.requireSteady()
		w.requireWaiting(keys...)
		require.Len(t, w.cut(), 100+members)
		for _, key := range keys[1:] {
			w.retry(key)
		}
		w.run(time.Minute)
		w.requireSteady()
		w.requireWaiting(1)
		require.LessOrEqual(t, len(w.cut()), 3*members, w.picture())
		require.Equal(t, members, w.working())
		w.retry(1)
		require.Zero(t, w.finish())
	}
}

func TestLanesBesideAParkedKeyAreSplitForNewMembers(t *testing.T) {
	w := parkedWorld(t, 1)
	w.add(7)
	w.run(15 * time.Second)
	w.requireSteady()
	require.Equal(t, 8, w.working())
	odd := slices.DeleteFunc(w.cut(), func(r keyrange.Range) bool { _, isHalf := lane.Depth(r); return isHalf })
	require.Len(t, odd, 3, "the others have numbers that recur")
	w.keep(1)
	w.run(30 * time.Second)
	require.Len(t, w.cut(), 3)
	w.requireWaiting(badKey)
	require.Equal(t, 1, slices.Max(w.processed))
}

func TestAParkOutlivesTheMembersAndTheRetentionOfOffsets(t *testing.T) {
	for _, refresh := range []lane.Refresh{lane.RefreshOnDemand, lane.RefreshThrottled} {
		w := runningWorld(t, 1)
		w.refresh = refresh
		w.metadata = func(int64) string { return "it postpones other splits" }
		w.keep(0)
		w.run(5 * time.Second)
		first := w.next(image.Park{Slot: slotOf(badKey)}.Range(), w.committed(0))
		w.park(badKey)
		for range 2 {
			w.requireRestorable()
			w.Failover(true)
			w.Now = w.Now.Add(2 * w.Config.OffsetsRetention)
			w.do(event.Tick{})
			w.add(1)
			w.run(20 * time.Second)
			w.requireWaiting(badKey)
			require.Equal(t, first, w.firstWaiting(), "a new member is never given the slot")
			w.keep(0)
		}
		w.retry(badKey)
		w.add(1)
		require.Zero(t, w.finish())
	}
}

func TestAMemberOfTheConsumerProtocolGetsTheLanesBesideAParkedKey(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		w := newLaneWorld(t)
		w.run(10 * time.Second)
		a := w.consumer("a")
		a.Join("e=2 t[0]")
		require.Equal(t, image.None, a.Commit(2, 0))
		beat := func(fields ...grouptest.Field) string {
			req := a.Send(fields...)
			w.run(4 * time.Second)
			return a.Hear(req)
		}
		if restarts {
			beat(grouptest.Epoch(event.EpochLeave))
			w.park(badKey)
			require.NotContains(t, beat(grouptest.Epoch(event.EpochJoin), grouptest.Full()), "t[0]")
		} else {
			w.park(badKey)
			beat(grouptest.Owns(0))
			beat(grouptest.Owns(0))
			require.True(t, w.describe().Parked[0].Revoking)
			beat(grouptest.Owns())
		}
		require.Regexp(t, `t\[17. 17.\]`, beat(grouptest.Full()))
		require.False(t, w.describe().Parked[0].Revoking)
	}
}

func TestASkipDropsOnlyTheNamedRecords(t *testing.T) {
	w := runningWorld(t, 1)
	skip := event.ChangePark{Op: image.OpSkip, Slot: slotOf(badKey), To: 1 << 20}
	w.park(badKey)
	require.Equal(t, image.RebalanceInProgress, w.changePark(skip).Code)
	w.run(20 * time.Second)

	first := w.firstWaiting()
	skip.From, skip.To = first+1, first+laneKeys+1
	w.requireRefusal(skip, "may wait too")
	skip.From, skip.To = first-1, first+1
	skip.Stay = true
	require.Zero(t, w.changePark(skip))
	w.requireRefusal(skip, "nothing was dropped")

	skip.From, skip.To = first+1, first+laneKeys+1
	skip.Stay = false
	require.Zero(t, w.changePark(skip))
	w.requireRefusal(skip, "is not parked")
	require.Equal(t, 2, w.noticed(event.KeySkipped))
	w.processed[first], w.processed[first+laneKeys] = 1, 1
	require.Zero(t, w.finish())
}

func TestASkipHoldsAlthoughTheSlotHasNeverBeenALane(t *testing.T) {
	for members := 1; members <= 2; members++ {
		w := runningWorld(t, members)
		w.keep(0)
		end := int64(len(w.keys))
		w.run(10 * time.Second)
		bad := w.next(image.Park{Slot: slotOf(badKey)}.Range(), end)
		w.park(badKey)
		require.Zero(t, w.changePark(event.ChangePark{Op: image.OpSkip, Slot: slotOf(badKey), To: bad + 1}))
		w.processed[bad] = 1
		w.add(1)
		w.run(30 * time.Second)
		require.Zero(t, w.finish())
		w.requireWhole()
	}
}

func TestCompactionTakesAParkedRecordWithANotice(t *testing.T) {
	w := parkedWorld(t, 1)
	w.compactedTo = w.firstWaiting() + 1
	w.run(5 * time.Second)
	require.Equal(t, 1, w.noticed(event.ParkedRecordsGone))
	require.EqualValues(t, 1, w.describe().Parked[0].Lost)
}

func TestRetentionPassesAParkedKeyWithANotice(t *testing.T) {
	for _, known := range []bool{true, false} {
		w := parkedWorld(t, 2)
		w.lossKnown = known
		first := w.firstWaiting()
		w.logOf("t", 0)[0] = first - 1
		w.run(3 * time.Second)
		require.Zero(t, w.noticed(event.ParkedRecordsGone))
		w.logOf("t", 0)[0] = first + 1
		w.processed[first] = 1
		w.run(10 * time.Second)
		require.Equal(t, [2]int{1, 0}, [2]int{w.noticed(event.ParkedRecordsGone), w.noticed(event.RecordsGone)})
		require.Equal(t, known, w.describe().Parked[0].Lost == 1)
		w.requireWaiting(badKey)
		w.retry(badKey)
		require.Zero(t, w.finish())
	}
}

func TestAParkedKeyWithoutRecordsHoldsNoOffsetBack(t *testing.T) {
	w := runningWorld(t, 1)
	w.park(laneKeys + 1)
	w.run(10 * time.Second)
	require.Zero(t, w.finish())
}

func TestAnOffsetOfTheWholePartitionPassesNoParkedRecord(t *testing.T) {
	w := parkedWorld(t, 1)
	w.consumers[0].commitOffsets(map[int32]int64{0: int64(len(w.keys)), 176: int64(len(w.keys))})
	w.consumers[0].commitOffsets(map[int32]int64{0: int64(len(w.keys)) - 1})
	w.requireWaiting(badKey)
}

func TestAResetMovesAParkedSlotAndKeepsItParked(t *testing.T) {
	w := parkedWorld(t, 2)
	w.keep(0)
	w.do(&event.Commit{Req: w.Request("reset"), Version: 8, Group: w.group, Generation: -1, Retention: -1, Topics: []image.OffsetTopic{
		{Name: "t", ID: w.id, Partitions: []image.OffsetPartition{{LeaderEpoch: -1}}},
	}})
	clear(w.processed)
	w.add(1)
	w.run(15 * time.Second)
	w.requireWaiting(badKey)
	require.EqualValues(t, badKey, w.firstWaiting())
}

func TestAParkSurvivesGrowthButNotItsTopic(t *testing.T) {
	w := parkedWorld(t, 1)
	for p := int32(1); p < 180; p++ {
		w.logOf("t", p)[1] = 0
	}
	w.topic("t", 1, 180)
	w.run(20 * time.Second)
	require.Greater(t, w.table().First, int32(180))
	w.requireWaiting(badKey)
	former := w.id
	w.topic("t", 2, 1)
	require.Empty(t, w.describe().Parked)
	w.do(event.TopicGone{Name: "t", ID: former})
	require.Equal(t, 1, w.noticed(event.ParkedRecordsGone))
	w.requireRefusal(event.ChangePark{Op: image.OpPark, ID: former}, "recreated")
}

func TestLanesWithAParkedKeyEndOnlyByForce(t *testing.T) {
	for members := range 2 {
		w := parkedWorld(t, 1)
		w.keep(members)
		for _, mode := range []lane.Mode{lane.Off, lane.Default} {
			parked := w.describe().Parked[0]
			require.Contains(t, w.setMode(mode).Message, fmt.Sprint("up to ", parked.Ahead-parked.Committed, " records"))
		}
		w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.Off, EndParks: true})
		require.Empty(t, w.describe().Parked)
		require.Equal(t, 1, w.noticed(event.ParkEnded))
		w.add(1 - members)
		w.finish()
	}
}

func TestTheWatchdogOnlyWarnsWhileAKeyIsParked(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{skips: skipsLanes, interval: time.Second})
	w.split()
	w.park(badKey)
	w.run(time.Minute)
	w.requireFindings("warning unfetched")
	require.False(t, w.describe().Parked[0].Revoking)
}

func TestAParkThatCannotTakeEffectSaysWhy(t *testing.T) {
	w := runningWorld(t, 1)
	w.producers = []lane.Client{lane.Client(w.consumers[0].client)}
	w.park(badKey)
	w.requireSteady()
	require.True(t, w.describe().Parked[0].Revoking)
	require.Regexp(t, "still delivered: .*also produces", fmt.Sprint(w.describe().Lanes.Notes))
	w.requireRefusal(event.ChangePark{Op: image.OpPark}, "also produces")
	require.Zero(t, w.finish())
}

func TestASlotIsParkedInJoinedTopicsOnly(t *testing.T) {
	for assignor, parks := range map[string]int{"range": 2, "roundrobin": 1} {
		for _, members := range []int{1, 4} {
			w := newTopicsWorld(t, assignor, []subscribedTopic{{"a", topicCommitted, 2}, {"b", topicCommitted, 2}, {"c", topicQuiet, 3}})
			w.resize(members)
			change := event.ChangePark{Op: image.OpPark, Topic: "a", Partition: 1, Slot: slotOf(badKey)}
			require.Zero(t, w.changePark(change))
			w.resize(members)
			require.Len(t, w.describe().Parked, parks)
			free := func() (slots uint64) {
				for _, pi := range w.image().Ranges.Partitions {
					for r, owner := range pi.Owners.All() {
						if owner.Free() {
							slots += r.Size()
						}
					}
				}
				return slots
			}
			require.EqualValues(t, parks, free(), w.picture())
			change.Op = image.OpRetry
			if joined := change; parks > 1 {
				joined.Topic = "b"
				w.requireRefusal(joined, "joined topic a")
			}
			require.Zero(t, w.changePark(change))
			require.Empty(t, w.describe().Parked)
			w.resize(members)
			w.resize(members)
			require.Zero(t, free(), w.picture())
		}
	}
}

func TestAJoinedPartitionWithoutACommitIsParkedOnlyOnceItIsSplit(t *testing.T) {
	for _, getsRecords := range []bool{false, true} {
		w := newTopicsWorld(t, "range", []subscribedTopic{{"a", topicCommitted, 1}, {"b", topicQuiet, 1}})
		w.logOf("b", 0)[0] = 10
		w.resize(1)
		require.Zero(t, w.changePark(event.ChangePark{Op: image.OpPark, Topic: "a", Slot: slotOf(badKey)}))
		w.run(5 * time.Second) // the member has yet to release the partitions
		parks := 2
		if getsRecords {
			w.logOf("b", 0)[1]++
			w.run(2 * time.Second)
			parks = 1
		}
		w.resize(1)
		require.Len(t, w.describe().Parked, parks, w.picture())
		for _, s := range w.describe().Parked {
			require.False(t, s.Revoking, s.Topic)
		}
	}
}

func TestACleanElectionDuringTheCutDeliversNoParkedKey(t *testing.T) {
	w := runningWorld(t, 1)
	c := w.consumers[0]
	c.beatAt = w.Now.Add(time.Minute)
	w.park(badKey)
	w.run(3 * time.Second)

	w.silent = true
	w.epochs["t-0"]++
	w.epochEnd, w.commitEpoch = int64(len(w.keys)), w.epochs["t-0"]
	w.run(time.Second / 2)
	c.commit()
	c.join()
	w.silent = false
	w.run(15 * time.Second)
	require.Zero(t, w.noticed(event.LanesWithheld))
	w.requireWaiting(badKey)
}
