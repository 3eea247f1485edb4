package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

func (w *laneWorld) forceOff() {
	w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.Off, EndParks: true})
}

// slowLane returns a world whose slowest lane needs some minutes to come level, while records keep arriving.
func slowLane(t *testing.T) *laneWorld {
	w := splitWorld(t, 2)
	// The balancer would move the slow key about, and so slow the other lane too.
	w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.On, Options: &lane.Options{NoBalance: true}})
	w.rate, w.slowKey = 100, 7
	w.run(25 * time.Second)
	w.rate = 1
	return w
}

// eachWayBack runs a test with each request for whole partitions. The request may be repeated.
func eachWayBack(t *testing.T, world func(*testing.T) *laneWorld, test func(t *testing.T, w *laneWorld, request func())) {
	for name, request := range map[string]func(*laneWorld){
		"disable":        func(w *laneWorld) { w.setMode(lane.Off) },
		"deleted config": func(w *laneWorld) { w.setMode(lane.Default) },
		"return":         func(w *laneWorld) { w.returnStep(event.ReleaseMerge) },
	} {
		t.Run(name, func(t *testing.T) {
			w := world(t)
			request(w)
			test(t, w, func() { request(w) })
		})
	}
}

// awaitWhole runs until the partition is whole, for ten minutes at most.
func (w *laneWorld) awaitWhole() {
	w.T.Helper()
	for began := w.Now; w.image().SplitPartitions() != nil; w.run(time.Second) {
		require.Less(w.T, w.Now.Sub(began), 10*time.Minute, w.describe().Lanes.Notes)
	}
}

func TestTheWayBackHoldsTheFasterLanesForTheSlowest(t *testing.T) {
	eachWayBack(t, slowLane, func(t *testing.T, w *laneWorld, _ func()) {
		w.run(5 * time.Second)
		target, joins := w.table().Holds[0].Offset, w.joins
		w.run(155 * time.Second)
		require.NotEmpty(t, w.table().Holds, w.picture())
		require.Equal(t, target, w.table().Holds[0].Offset)
		require.NotContains(t, w.processed[target:], 1)
		require.Equal(t, joins, w.joins)
		d := w.describe().Lanes
		require.Regexp(t, `t-0 is not merged: lane \d{3} \(client id "c\d+" on host /h\) is at offset \d+, and the faster lanes wait`, d.WaitsFor)
		require.Contains(t, d.Notes, d.WaitsFor)
		require.Empty(t, d.Findings)
		w.awaitWhole()
		w.slowKey = -1
		w.run(10 * time.Second) // for the backlog behind the hold
		require.Zero(t, w.finish())
		require.Zero(t, w.noticed(event.LanesRepeat))
	})
}

func TestTheWayBackOutlastsItsMembersAndItsLeader(t *testing.T) {
	eachWayBack(t, slowLane, func(t *testing.T, w *laneWorld, request func()) {
		w.run(10 * time.Second)
		w.keep(1)
		w.run(10 * time.Second)
		w.keep(0)
		w.Failover(true)
		request()
		w.add(2) // under new client ids
		w.run(20 * time.Second)
		require.True(t, w.describe().Lanes.Levelling)
		w.slowKey = -1
		w.awaitWhole()
		require.Zero(t, w.finish())
	})
}

func TestAStalledLaneWarnsAndOnlyForceEndsTheWait(t *testing.T) {
	stalled := func(t *testing.T) *laneWorld {
		w := splitWorld(t, 2)
		w.consumers[1].silent = true
		w.run(5 * time.Second)
		return w
	}
	eachWayBack(t, stalled, func(t *testing.T, w *laneWorld, _ func()) {
		w.rate = 1
		w.run(90 * time.Second)
		joins := w.joins
		w.run(3 * time.Minute)
		w.requireFindings("warning lane_stalled")
		require.Equal(t, 1, w.noticed(event.LanesWarning))
		require.Equal(t, joins, w.joins, "no further revocation")
		w.forceOff()
		w.run(10 * time.Second)
		w.requireWhole()
		w.requireFindings()
		require.Equal(t, 1, w.noticed(event.LanesRepeat))
		w.consumers[1].silent = false
		w.finish()
	})
}

func TestALaneThatWaitsForItsTurnHasNotStalled(t *testing.T) {
	backlog := func(t *testing.T) *laneWorld {
		w := splitWorld(t, 4)
		w.keep(3)
		w.run(5 * time.Second)
		w.rate = 75
		c := slices.MaxFunc(w.consumers, func(a, b *plainConsumer) int { return len(a.positions) - len(b.positions) })
		require.Greater(t, len(c.positions), 1)
		c.laneByLane, c.busyUntil = true, w.Now.Add(20*time.Second)
		w.run(20 * time.Second)
		w.rate, w.batchTime = 1, 3*time.Second
		return w
	}
	eachWayBack(t, backlog, func(t *testing.T, w *laneWorld, _ func()) {
		w.awaitWhole()
		require.Zero(t, w.noticed(event.LanesWarning))
		w.batchTime = 0
		require.Zero(t, w.finish())
	})
	t.Run("unless it waits for too long", func(t *testing.T) {
		w := backlog(t)
		w.batchTime = 15 * time.Second
		w.setMode(lane.Off)
		w.run(8 * time.Minute)
		w.requireFindings("warning lane_stalled")
	})
}

func TestTheWayBackDoesNotWaitForDeletedRecords(t *testing.T) {
	for _, beyondAllLanes := range []int64{0, 1} {
		w := slowLane(t)
		w.setMode(lane.Off)
		w.run(5 * time.Second)
		w.logOf("t", 0)[0] = w.table().Holds[0].Offset + beyondAllLanes
		for _, c := range w.consumers {
			c.silent, c.app = true, &application{skips: skipsAll}
		}
		w.run(15 * time.Second)
		require.Empty(t, w.image().SplitPartitions())
	}
}

func TestTheWayBackEndsForAClientThatCommitsItsLastRecord(t *testing.T) {
	world := func(t *testing.T) *laneWorld {
		w := newWatchdogWorld(t, "g", application{})
		w.lastProcessed = true
		w.split()
		return w.laneWorld
	}
	eachWayBack(t, world, func(t *testing.T, w *laneWorld, _ func()) {
		w.awaitWhole()
		w.rate = 0
		w.run(10 * time.Second)
		require.NotContains(t, w.processed, 0)
		require.Equal(t, 1, w.noticed(event.LanesRepeat))
		require.Zero(t, w.noticed(event.LanesWarning))
	})
}

func TestEnablingLanesCallsTheWayBackOff(t *testing.T) {
	w := slowLane(t)
	w.setMode(lane.Off)
	w.run(10 * time.Second)
	target := w.table().Holds[0].Offset
	w.setMode(lane.On)
	w.run(5 * time.Second)
	require.Empty(t, w.table().Holds)
	require.Contains(t, w.processed[target:], 1)
}

func TestAReturnWithoutMembersEndsAtTheLowestLane(t *testing.T) {
	w := slowLane(t)
	require.NotEmpty(t, w.returnStep(event.ReleaseMerge).WaitsFor)
	w.keep(0)
	require.True(t, w.returnStep(event.ReleaseMerge).Merged)
	require.True(t, w.returnStep(event.ReleaseClose).Final)
	require.Zero(t, w.noticed(event.LanesRepeat), "the group may yet stay")
	w.setHome(home.OnKafka)
	w.returnStep(event.ReleaseOff)
	require.Equal(t, 1, w.noticed(event.LanesRepeat))
}

func TestAReturnOfTransactionsWaitsForAMemberOrForce(t *testing.T) {
	for _, forced := range []bool{false, true} {
		w := slowLane(t)
		c := w.consumers[0]
		require.Equal(t, image.None, c.transact(c.positions, image.TxnCommitted))
		w.keep(0)
		w.Failover(true)
		for range 2 {
			r := w.returnStep(event.ReleaseMerge)
			require.False(t, r.Merged)
			require.Regexp(t, `repeat up to \d+ records.*--force`, r.WaitsFor)
		}
		w.requireFindings("warning return_blocked")
		require.Equal(t, 1, w.noticed(event.LanesWarning))
		if forced {
			w.forceOff()
		} else {
			w.slowKey = -1
			w.add(1)
			w.awaitWhole()
			require.Zero(t, w.finish())
		}
		require.True(t, w.returnStep(event.ReleaseMerge).Merged)
		w.requireFindings()
	}
}

func TestAReturnOfTransactionsIsNotBlockedBeforeItsMergeBegins(t *testing.T) {
	w := slowLane(t)
	c := w.consumers[0]
	require.Equal(t, image.None, c.transact(c.positions, image.TxnCommitted))
	w.consumers[1].commit()
	w.Hold = true // no merge begins while a change of the group is in flight
	w.do(event.Leave{Req: w.Request("leave"), Group: w.group, Members: []event.LeaveMember{{MemberID: w.consumers[1].id}}})
	w.consumers = w.consumers[:1]
	r := w.returnStep(event.ReleaseMerge)
	require.False(t, r.Merged)
	require.NotEmpty(t, r.WaitsFor)
	require.NotContains(t, r.WaitsFor, "--force")
	w.Release()
	w.slowKey = -1
	w.awaitWhole()
	require.Zero(t, w.noticed(event.LanesWarning))
	require.Zero(t, w.finish())
}

func TestAReturnOfTransactionsWaitsAtAParkedKey(t *testing.T) {
	w := parkedWorld(t, 1)
	c := w.consumers[0]
	require.Equal(t, image.None, c.transact(c.positions, image.TxnCommitted))
	require.Contains(t, w.returnStep(event.ReleaseMerge).WaitsFor, "parked keys")
	w.run(20 * time.Second)
	w.requireWaiting(badKey)
	w.retry(badKey)
	w.awaitWhole()
	require.Zero(t, w.finish())
	require.True(t, w.returnStep(event.ReleaseMerge).Merged)
}

// holdFirstSplit runs until the record that grants the first lane is proposed, and leaves it in flight.
func (w *laneWorld) holdFirstSplit() {
	w.T.Helper()
	grantsLane := func(c image.RangeChange) bool { return c.Kind == image.ChangeGrant && c.Range != keyrange.Whole() }
	w.Hold = true
	for range 100 {
		for w.run(laneStep); len(w.Pending) > 0; w.Land(w.Next()) {
			if u, ok := w.Pending[0].Record.(*image.RangeUpdate); ok && slices.ContainsFunc(u.Changes, grantsLane) {
				return
			}
		}
	}
	w.T.Fatal("no lane was granted")
}

func TestADisableThatMeetsTheFirstSplitRepeatsNothing(t *testing.T) {
	for name, modes := range map[string][]lane.Mode{
		"once":                   {lane.Off},
		"twice":                  {lane.Off, lane.Off},
		"after a deleted config": {lane.Default, lane.Off},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLaneWorld(t)
			w.add(1)
			w.run(2 * time.Second)
			w.rate = 0
			w.run(time.Second)
			w.add(1)
			first, second := w.consumers[0], w.consumers[1]
			first.silent, second.silent = true, true // their commits would be held too
			w.holdFirstSplit()
			for _, mode := range modes {
				w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: mode})
			}
			w.Release()
			first.silent, second.silent = false, false
			w.rate, w.slowKey = 100, 7
			w.run(time.Second)
			w.rate = 1
			w.awaitWhole()
			require.Zero(t, w.finish())
			require.Zero(t, w.noticed(event.LanesRepeat))
		})
	}
}
