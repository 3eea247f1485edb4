package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

var defaultClient = lane.Client{ID: "default", Host: "/h"}

// neighbourWorld has a group whose lanes another group holds too, under the same client id and host. That one only sends heartbeats.
type neighbourWorld struct {
	*laneWorld
	neighbour  string
	neighbours []*plainConsumer
	theirs     map[int32]lane.Lane

	held, heldInAll time.Duration // for how long the neighbour's lanes have been held: without a break, and in all
}

func newNeighbourWorld(t *testing.T, app application) *neighbourWorld {
	t.Helper()
	w := &neighbourWorld{laneWorld: newLaneWorld(t)}
	w.rebalance = 5 * time.Minute
	w.addAs(defaultClient, 2)
	w.run(15 * time.Second)
	w.neighbour, w.neighbours = w.group, w.consumers
	w.theirs = w.heldLanes()
	clear(w.processed)
	w.switchGroup("other", lane.On)
	w.addAs(defaultClient, 2)
	w.run(15 * time.Second)
	require.Equal(t, w.theirs, w.heldLanes())
	for _, c := range w.consumers {
		c.app = &app
	}
	w.runBeside(2*time.Second, w.run)
	return w
}

// runBeside calls run for each second, and checks that the neighbour is not stopped for long.
func (w *neighbourWorld) runBeside(d time.Duration, run func(time.Duration)) {
	w.T.Helper()
	for range d / time.Second {
		for _, c := range w.neighbours {
			w.do(event.Heartbeat{Req: w.Request("beat"), Group: w.neighbour, MemberID: c.id, Generation: c.generation})
		}
		run(time.Second)
		if w.holdsBack(defaultClient, w.theirs) {
			w.held += time.Second
			w.heldInAll += time.Second
		} else {
			w.held = 0
		}
		require.Less(w.T, w.held, 35*time.Second)
	}
}

func (w *neighbourWorld) awaitWholeBeside(limit time.Duration, run func(time.Duration)) {
	w.T.Helper()
	for began := w.Now; w.image().SplitPartitions() != nil; w.runBeside(time.Second, run) {
		require.Less(w.T, w.Now.Sub(began), limit, w.describe().Lanes.Notes)
	}
	require.True(w.T, w.Leader.Image().Group(w.neighbour).HoldsLanes("t"))
}

func TestTheWayBackHoldsANeighbourBriefly(t *testing.T) {
	for _, transacts := range []bool{false, true} {
		w := newNeighbourWorld(t, application{transacts: transacts})
		w.consumers[1].beatAt = w.consumers[0].beatAt.Add(time.Second / 2) // they release their lanes at different offsets
		w.returnStep(event.ReleaseMerge)
		w.awaitWholeBeside(10*time.Second, w.run)
		require.Zero(t, w.finish())
	}
}

func TestTheWayBackBesideANeighbourWaitsForAShrinkingBacklog(t *testing.T) {
	w := newNeighbourWorld(t, application{})
	w.rate, w.slowKey = 100, 7
	w.runBeside(25*time.Second, w.run)
	w.rate = 1
	w.setMode(lane.Off)
	w.awaitWholeBeside(10*time.Minute, w.run)
	require.Zero(t, w.finish())
}

func TestOnlyTransactionsWaitBesideANeighbourForAGrowingBacklog(t *testing.T) {
	for _, transacts := range []bool{false, true} {
		w := newNeighbourWorld(t, application{transacts: transacts})
		w.rate, w.slowKey = 20, 7
		w.runBeside(time.Minute, w.run)
		w.setMode(lane.Off)
		if !transacts {
			w.awaitWholeBeside(4*time.Minute, w.run)
			require.Equal(t, 1, w.noticed(event.LanesRepeat))
			continue
		}
		w.runBeside(6*time.Minute, w.run)
		require.Less(t, w.heldInAll, 90*time.Second)
		w.requireFindings("warning lane_stalled")
		w.rate, w.slowKey = 1, -1
		w.awaitWholeBeside(5*time.Minute, w.run)
		require.Zero(t, w.finish())
	}
}

func TestTheWayBackBesideANeighbourEndsForRareCommits(t *testing.T) {
	w := newNeighbourWorld(t, application{interval: time.Minute})
	w.rate = 1
	w.runBeside(150*time.Second, w.run)
	w.setMode(lane.Off)
	w.awaitWholeBeside(time.Minute, w.run)
	require.Equal(t, 1, slices.Max(w.processed))

	w = newNeighbourWorld(t, application{})
	byCount := func(d time.Duration) { w.runWith(d, everyNthRecord(25), false) }
	w.rate = 1
	w.runBeside(20*time.Second, byCount)
	w.setMode(lane.Off)
	w.awaitWholeBeside(2*time.Minute, byCount)
	w.finish()
}

func TestAMemberThatHangsOnTheWayBackDoesNotStopANeighbour(t *testing.T) {
	w := newNeighbourWorld(t, application{})
	w.rate, w.batchTime = 0, laneStep
	w.runBeside(5*time.Second, w.run)
	w.consumers[1].busyUntil = w.Now.Add(100 * time.Second)
	w.setMode(lane.Off)
	w.awaitWholeBeside(5*time.Minute, w.run)
	require.Zero(t, w.finish())
}
