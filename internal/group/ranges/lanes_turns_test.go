package ranges_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// readOneAtATime makes a consumer keep to one number for as long as it holds that. It then takes its lowest, which is not fair to the others.
func readOneAtATime(c *plainConsumer) {
	open := int32(-1)
	c.app = &application{skips: func(number int32) bool {
		if _, held := c.positions[open]; !held {
			open = slices.Min(slices.Collect(maps.Keys(c.positions)))
		}
		return number != open
	}}
}

// newBoundedWorld returns a split group whose last member holds all lanes, and reads one.
func newBoundedWorld(t *testing.T, cooperative bool) *watchdogWorld {
	w := newWatchdogWorld(t, "g", application{})
	w.cooperative = cooperative
	w.end = -1 // with the default, each commit shows a backlog
	w.split()
	readOneAtATime(w.consumers[0])
	w.leaveBacklogToOne()
	w.run(20 * time.Second)
	require.False(t, w.hasRestingLanes())
	return w
}

// hasRestingLanes reports whether the only member holds some lanes, but not all.
func (w *laneWorld) hasRestingLanes() bool {
	held := len(w.consumers[0].positions)
	return 0 < held && held < len(w.part(0).Lanes.Starts)
}

// oldestUnprocessed returns the age of the first record that no consumer has processed.
func (w *laneWorld) oldestUnprocessed() time.Duration {
	if i := slices.Index(w.processed, 0); i >= 0 {
		return w.Now.Sub(w.arrived[i])
	}
	return 0
}

func TestAMemberThatReadsFewerLanesThanItHoldsCatchesUpAndFallsBack(t *testing.T) {
	for name, test := range map[string]struct {
		cooperative bool
		event       func(*watchdogWorld)
	}{
		"eager":       {false, func(*watchdogWorld) {}},
		"cooperative": {true, func(*watchdogWorld) {}},
		"commits outrun the news of fetches": {false, func(w *watchdogWorld) {
			search := w.search
			w.search = func(b *event.Backlog) {
				search(b)
				for i := range b.Ranges {
					r := &b.Ranges[i].Reading
					r.Fetched = r.Fetched && b.AskedAt-r.GrantedAt > 5*time.Second
				}
			}
		}},
		"an election in a turn": {false, func(w *watchdogWorld) {
			for !w.hasRestingLanes() {
				w.run(laneStep)
				require.Less(w.T, w.oldestUnprocessed(), time.Minute)
			}
			w.Failover(true)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newBoundedWorld(t, test.cooperative)
			test.event(w)
			w.run(150 * time.Second)
			w.requireWhole()
			w.requireFindings("fell_back unfetched")
			require.Zero(t, w.noticed(event.LanesWarning))
			require.Zero(t, w.finish())
		})
	}
}

func TestLanesThatTakeTurnsAreLevelledWhenTheyAreSwitchedOff(t *testing.T) {
	w := newBoundedWorld(t, false)
	w.setMode(lane.Off)
	w.run(2 * time.Minute)
	w.requireWhole()
	require.Zero(t, w.finish())
}

func TestLanesThatMustNotBeMergedGoOnTakingTurns(t *testing.T) {
	w := newBoundedWorld(t, true)
	w.setMode(lane.NoMerge)
	for range 180 {
		w.run(time.Second)
		require.Less(t, w.oldestUnprocessed(), time.Minute)
	}
	require.NotNil(t, w.part(0).Lanes)
	w.requireFindings("warning unfetched")
	require.Equal(t, 1, w.noticed(event.LanesWarning))
	w.consumers[0].app = w.app
	require.Zero(t, w.finish())
}

// pauseOneLane splits the group, and makes the first member skip one lane of another member, and then hold all.
func (w *watchdogWorld) pauseOneLane() {
	w.end = -1
	w.split()
	paused := slices.Max(slices.Collect(maps.Keys(w.consumers[1].positions)))
	w.app.skips = func(number int32) bool { return number == paused }
	w.leaveBacklogToOne()
}

// leaveBacklogToOne makes all members but the first leave. Without a backlog, their lanes could be merged at once.
func (w *laneWorld) leaveBacklogToOne() {
	for _, c := range w.consumers[1:] {
		c.busyUntil = w.Now.Add(time.Minute)
	}
	w.run(3 * time.Second)
	w.keep(1)
}

func TestATurnThatDoesNotHelpEndsSoon(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{})
	w.pauseOneLane()
	idle := 0
	for range 180 {
		handled := w.consumers[0].handled
		w.run(time.Second)
		if w.consumers[0].handled == handled {
			idle++
		}
	}
	require.Less(t, idle, 25, "seconds in which the other lanes have waited")
	w.requireFindings("warning unfetched")
}

func TestAPauseThatOneTurnEndsCostsNoLanes(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{})
	w.setMode(lane.NoMerge)
	w.pauseOneLane()
	w.run(20 * time.Second)
	for !w.hasRestingLanes() {
		w.run(laneStep)
		require.Less(t, w.oldestUnprocessed(), time.Minute)
	}
	w.app.skips = nil
	w.run(time.Minute)
	require.False(t, w.hasRestingLanes())
	w.requireNoBlame()
	require.Zero(t, w.finish())
}
