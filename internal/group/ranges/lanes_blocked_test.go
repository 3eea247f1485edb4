package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// blockLane stops a consumer that has caught up, and returns the offset of the first record that then waits for it. The record before
// that is one of another consumer.
func (w *lookWorld) blockLane() (blocking int64) {
	w.rate = 0
	w.run(5 * time.Second)
	blocking = int64(len(w.keys)) + 1
	owner := func(offset int64) int {
		return slices.IndexFunc(w.consumers, func(c *plainConsumer) bool {
			for number := range c.positions {
				if l, ok := w.table().Lane(number); ok && l.Range.Has(slotOf(int(offset%laneKeys))) {
					return true
				}
			}
			return false
		})
	}
	for owner(blocking) == owner(blocking-1) || owner(blocking) != 0 {
		blocking++
	}
	w.rate = 1
	w.run(time.Duration(blocking-1-int64(len(w.keys))) * laneStep)
	w.consumers[0].commit()
	w.consumers[0].app = &application{skips: skipsAll}
	w.consumers[0].silent = true
	w.run(5 * time.Second)
	return blocking
}

func TestToolsShowTheRecordThatBlocksALane(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*lookWorld)
		short   int64
	}{
		"a group that resumes at its commit": {prepare: func(w *lookWorld) { w.split() }},
		"after an election":                  {prepare: func(w *lookWorld) { w.split(); w.Failover(true) }},
		"a group that was split without records": {prepare: func(w *lookWorld) {
			w.rate = 0
			w.grow(3, w.app)
			w.rate = 1
			w.run(10 * time.Second)
			w.grow(1, w.app)
		}},
		"a group that was not seen to resume": {short: 1, prepare: func(w *lookWorld) {
			w.rate = 0
			w.daemonDown = true
			w.grow(4, w.app)
			w.rate = 1
			w.run(10 * time.Second)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLookWorld(t, application{})
			c.prepare(w)
			require.NotNil(t, w.part(0).Lanes, w.picture())
			blocking := w.blockLane()
			require.Equal(t, blocking-c.short, w.committed(0))
		})
	}
}

// The lanes of a new split begin at a record of one of them, so the others advance. They are then handed over before any commit.
func TestALaneStopsShortForMembersThatAreSeenToResumeAfterTheirCommit(t *testing.T) {
	w := newLookWorld(t, application{})
	w.lastProcessed = true
	w.setSwitch(lane.On, lane.Options{Force: true})
	w.begin()
	w.rate = 0
	w.grow(3, w.app)
	require.NotNil(t, w.part(0).Lanes, w.picture())
	for _, c := range w.consumers {
		c.silent, c.busyUntil = true, w.Now.Add(4*time.Second)
	}
	w.rate = 1
	w.run(3 * time.Second)
	w.rate = 0
	w.keep(0)
	w.grow(4, w.app)
	require.Equal(t, -1, slices.Index(w.processed, 0), "the first lost offset")
}

// After a rebalance, a tracker of contiguous offsets could commit one record of each lane that stands at a record, and would look healthy.
func TestAnAdvanceHidesNoApplicationThatCommitsAcrossNoGap(t *testing.T) {
	w := newLookWorld(t, application{contiguous: true})
	w.split()
	for _, c := range w.consumers {
		c.mustJoin = true
	}
	w.run(10 * time.Second)
	w.requireFindings("warning gaps")
	w.run(2 * time.Minute)
	w.requireWhole()
}
