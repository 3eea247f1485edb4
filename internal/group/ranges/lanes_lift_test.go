package ranges_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// commitHabit returns the offsets that a consumer commits after a poll, in which it has handled records.
type commitHabit func(c *plainConsumer) map[int32]int64

func everyNthRecord(n int) commitHabit {
	return func(c *plainConsumer) map[int32]int64 {
		if c.handled < n {
			return nil
		}
		c.handled = 0
		return c.positions
	}
}

func behindBy(offsets int64) commitHabit {
	return func(c *plainConsumer) map[int32]int64 {
		behind := maps.Clone(c.positions)
		for n := range behind {
			behind[n] = max(c.w.committed(n), behind[n]-offsets)
		}
		return behind
	}
}

// runWith runs consumers that commit only by a habit, and not on a revocation. It returns for how long they handled no record.
func (w *laneWorld) runWith(d time.Duration, habit commitHabit, transacts bool) (stopped time.Duration) {
	for range d / laneStep {
		var before []int
		for _, c := range w.consumers {
			c.silent = true
			before = append(before, c.handled)
		}
		w.run(laneStep)
		pause := laneStep
		for i, c := range w.consumers {
			c.silent = false
			if c.handled == before[i] {
				continue
			}
			pause = 0
			switch offsets := habit(c); {
			case len(offsets) == 0:
			case transacts:
				require.Equal(w.T, image.None, c.transact(offsets, image.TxnCommitted))
			default:
				c.commitOffsets(offsets)
			}
		}
		stopped += pause
	}
	return stopped
}

func TestTheWayBackEndsForCommitsThatNeedFurtherRecords(t *testing.T) {
	for name, habit := range map[string]commitHabit{
		"every 25th record": everyNthRecord(25), "every 200th record": everyNthRecord(200), "the last record": behindBy(1), "an earlier record": behindBy(40),
	} {
		world := func(t *testing.T) *laneWorld {
			w := splitWorld(t, 3)
			w.rate = 1
			w.runWith(20*time.Second, habit, false)
			return w
		}
		t.Run(name, func(t *testing.T) {
			eachWayBack(t, world, func(t *testing.T, w *laneWorld, _ func()) {
				began := w.Now
				for w.image().SplitPartitions() != nil {
					require.Less(t, w.Now.Sub(began), 2*time.Minute, w.describe().Lanes.Notes)
					w.runWith(time.Second, habit, false)
				}
				w.finish()
				require.Equal(t, 1, w.noticed(event.LanesRepeat))
			})
		})
	}
}

func TestTransactionsThatNeverLookLevelGoOnInLanes(t *testing.T) {
	w := splitWorld(t, 2)
	w.rate = 1
	w.runWith(10*time.Second, behindBy(1), true)
	w.setMode(lane.Off)
	w.runWith(5*time.Minute, behindBy(1), true)
	require.Less(t, w.runWith(10*time.Minute, behindBy(1), true), 2*time.Minute)
	w.requireFindings("warning lane_stalled")
	require.Equal(t, 1, slices.Max(w.processed))
}

// stuckMember returns a world in which one member makes no progress, although it follows rebalances.
func stuckMember(t *testing.T) *laneWorld {
	w := splitWorld(t, 2)
	w.rate = 1
	w.consumers[1].silent = true
	w.run(5 * time.Second)
	return w
}

func TestAStuckLaneStopsNoOtherOnTheWayBack(t *testing.T) {
	eachWayBack(t, stuckMember, func(t *testing.T, w *laneWorld, _ func()) {
		w.run(3 * time.Minute)
		w.requireWaiting()
		w.requireFindings("warning lane_stalled")
		require.Contains(t, w.describe().Lanes.WaitsFor, "the faster lanes go on")
		w.consumers[1].silent = false
		w.awaitWhole()
		w.finish()
		require.Zero(t, w.noticed(event.LanesRepeat))
	})
}

func TestTheWayBackRepeatsNothingForBatchesThatOutlastAStall(t *testing.T) {
	for _, transacts := range []bool{false, true} {
		w := newLaneWorld(t)
		w.rebalance = 5 * time.Minute
		w.add(2)
		w.run(15 * time.Second)
		w.rate, w.batchTime = 1, laneStep
		slow := w.consumers[1]
		slow.app = &application{transacts: transacts}
		w.run(time.Second)
		slow.busyUntil = w.Now.Add(100 * time.Second)
		w.run(10 * time.Second)
		w.setMode(lane.Off)
		for began := w.Now; w.image().SplitPartitions() != nil; {
			require.Less(t, w.Now.Sub(began), time.Hour, w.describe().Lanes.Notes)
			before := slow.handled
			if w.run(laneStep); slow.handled > before {
				slow.busyUntil = w.Now.Add(100 * time.Second)
			}
		}
		require.Equal(t, 1, slices.Max(w.processed))
		require.Zero(t, w.noticed(event.LanesRepeat))
	}
}

func TestAKeyCanBeParkedWhileAReturnWaits(t *testing.T) {
	for name, end := range map[string]func(*laneWorld){
		"retry": func(w *laneWorld) { w.retry(7) }, "force": (*laneWorld).forceOff, "no members": func(w *laneWorld) { w.keep(0) },
	} {
		t.Run(name, func(t *testing.T) {
			w := slowLane(t)
			wait := func(seconds int) {
				for range seconds {
					require.NotEmpty(t, w.returnStep(event.ReleaseMerge).WaitsFor)
					w.run(time.Second)
				}
			}
			wait(5)
			require.Equal(t, image.RebalanceInProgress, w.changePark(event.ChangePark{Op: image.OpPark, Topic: "t", Slot: slotOf(7), Offset: -1}).Code)
			wait(3)
			w.park(7)
			w.returnStep(event.ReleaseOff) // as package home does for a group with parked keys
			w.run(30 * time.Second)
			w.Failover(true)
			w.run(time.Minute)
			w.requireWaiting(7)
			w.slowKey = -1
			end(w)
			for began := w.Now; !w.returnStep(event.ReleaseMerge).Merged; w.run(time.Second) {
				require.Less(t, w.Now.Sub(began), time.Minute)
			}
			require.NotContains(t, w.processed[:w.committed(0)], 0)
			if name == "retry" {
				require.Zero(t, w.finish())
			}
		})
	}
}

// stopUnevenly stops a group whose lanes are apart, and then switches them off.
func (w *laneWorld) stopUnevenly() {
	w.consumers[1].silent = true
	w.run(3 * time.Second)
	w.keep(0)
	w.setMode(lane.Off)
	w.run(10 * time.Second)
}

func TestASkipIsUndoneOnTheWayBack(t *testing.T) {
	for _, elects := range []bool{false, true} {
		w := newFencedLookWorld(t)
		w.begin()
		w.grow(2, w.app)
		w.stopUnevenly()
		w.start(1, w.seeksToEndOnce(0))
		w.runUntil(func() bool { return len(w.describe().Lanes.Findings) > 0 })
		if elects {
			w.Failover(true)
		}
		w.run(30 * time.Second)
		w.requireWhole()
		w.finish()
		require.Empty(t, w.Leader.Image().LaneTrust(w.group).Undos)
	}
}

func TestTheWayBackEndsForMembersThatFetchNoLane(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{})
	w.split()
	w.stopUnevenly()
	w.start(1, &application{skips: skipsLanes})
	w.awaitWhole()
	w.finish()
	require.Equal(t, 1, w.noticed(event.LanesRepeat))
}

// Members commit prefetched records on the revocation. By chance the lanes are as far apart afterwards as before.
func TestATrialThatRaisesTheHoldIsNotFruitless(t *testing.T) {
	w := splitWorld(t, 2)
	w.rate, w.batchTime = 1, laneStep
	for _, c := range w.consumers {
		c.busyUntil = w.Now.Add(time.Hour)
		w.run(2 * time.Second)
	}
	w.rate = 10
	w.run(5 * time.Second)
	w.setMode(lane.Off)
	w.run(3 * time.Second)
	for n := range w.consumers[0].positions {
		w.consumers[0].commitOffsets(map[int32]int64{n: w.table().Holds[0].Offset})
	}
	for began := w.Now; !strings.Contains(w.describe().Lanes.WaitsFor, "not all members have released"); w.run(time.Second) {
		require.Less(t, w.Now.Sub(began), time.Minute)
	}
	for _, c := range w.consumers {
		for n := range c.positions {
			c.commitOffsets(map[int32]int64{n: w.committed(n) + laneKeys})
		}
	}
	w.run(3 * time.Second)
	for _, c := range w.consumers {
		c.join()
	}
	w.run(8 * time.Second)
	require.Contains(t, w.describe().Lanes.WaitsFor, "the faster lanes wait")
}

// The lane passes a lifted hold in one stride, and stops short of the next hold, like that of a member that commits every nth record.
func TestTheWayBackWaitsForALaneThatWasNotServed(t *testing.T) {
	for name, rejoins := range map[string]bool{"since its grant": true, "since its last commit": false} {
		t.Run(name, func(t *testing.T) {
			w := newWatchdogWorld(t, "g", application{})
			w.split()
			c, missing := w.consumers[1], &application{skips: skipsLanes}
			c.app = missing
			w.run(3 * time.Second)
			w.setMode(lane.Off)
			w.run(30 * time.Second)
			require.Contains(t, w.describe().Lanes.WaitsFor, "the faster lanes go on")
			c.app = w.app
			w.run(laneStep)
			c.app = missing
			if rejoins {
				c.commit()
				c.join()
			}
			w.run(time.Minute)
			require.Zero(t, w.noticed(event.LanesRepeat))
			c.app = w.app
			w.awaitWhole()
			require.Zero(t, w.finish())
		})
	}
}
