package ranges_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// fetchesOnce makes a consumer fetch each number that it skips once in each grant, as to fill a queue.
func fetchesOnce(c *plainConsumer) {
	skips := c.app.skips
	c.app.skips = func(number int32) bool {
		if _, fetched := c.fetchedAt[number]; !fetched {
			c.fetchedAt[number] = c.w.Now
		}
		return skips(number)
	}
}

func TestAMemberThatOnlyPrefetchesFurtherLanesCatchesUpAndFallsBack(t *testing.T) {
	for name, cooperative := range map[string]bool{"eager": false, "cooperative": true} {
		t.Run(name, func(t *testing.T) {
			w := newWatchdogWorld(t, "g", application{})
			w.cooperative = cooperative
			w.end = -1 // with the default, each commit shows a backlog
			w.split()
			readOneAtATime(w.consumers[0])
			fetchesOnce(w.consumers[0])
			w.leaveBacklogToOne()
			w.run(200 * time.Second)
			w.requireWhole()
			w.requireFindings("fell_back unfetched")
			require.Zero(t, w.finish())
		})
	}
}

func TestALaneThatIsPausedForARetryCostsNoLanes(t *testing.T) {
	for name, test := range map[string]struct {
		before time.Duration // for which the member reads the lane
		idle   int           // the most seconds for which its other lanes may wait
	}{"after a commit": {5 * time.Second, 2}, "at its first record": {0, 25}} {
		t.Run(name, func(t *testing.T) {
			w := newWatchdogWorld(t, "g", application{})
			w.end = -1 // with the default, each commit shows a backlog
			w.split()
			w.setMode(lane.NoMerge)
			c, paused := w.consumers[0], slices.Max(slices.Collect(maps.Keys(w.consumers[1].positions)))
			w.leaveBacklogToOne()
			w.run(test.before)
			c.app = &application{skips: func(number int32) bool { return number == paused }}
			fetchesOnce(c)
			idle := 0
			for range 180 {
				handled := c.handled
				w.run(time.Second)
				if c.handled == handled {
					idle++
				}
			}
			require.LessOrEqual(t, idle, test.idle)
			w.requireFindings()
		})
	}
}
