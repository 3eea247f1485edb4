package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// With a position, a client that resumes after it would skip the first record. Without one, latest would skip those that have just arrived.
func TestOnlyMembersThatBeginAtTheLogStartGetNoPosition(t *testing.T) {
	for policy, want := range map[string]int64{"earliest": -1, "latest": 0} {
		t.Run(policy, func(t *testing.T) {
			var told []int64
			w := newLookWorld(t, application{onlyProgress: true, seek: func(number int32, committed int64) int64 {
				if number > 0 || len(told) > 0 {
					told = append(told, committed)
				}
				return max(committed, 0)
			}})
			w.inspect = func(in *event.Inspection) {
				w.answerInspection(in)
				for i := range in.Holdings {
					in.Holdings[i].FromStart = policy == "earliest"
				}
			}
			w.rate = 0
			w.batchTime = time.Second // members then commit only after records
			w.grow(3, w.app)
			require.Equal(t, 3, w.working())
			require.Equal(t, []int64{want}, slices.Compact(slices.Clone(told)), "the split")

			w.run(time.Minute)
			w.Failover(true)
			w.run(10 * time.Second)
			split := len(told)
			w.setMode(lane.Off)
			w.run(time.Minute)
			require.Equal(t, []int64{want}, slices.Compact(told[split:]), "a merge by a new leader")
		})
	}
}

func TestAClientThatHasResumedAfterItsCommitGetsTheOffsetBeforeItsPosition(t *testing.T) {
	w := newQuietWorld(t, seeAll)
	w.unordered = true // its commits are the usual ones, so it skips a record of the busy partition
	seek := w.app.seek
	w.app.seek = func(number int32, committed int64) int64 {
		if committed > 0 {
			committed++
		}
		return seek(number, committed)
	}
	for _, c := range w.consumers {
		c.silent = true
	}
	w.keep(0)
	w.grow(1, w.app)
	w.run(time.Minute)
	require.True(t, w.Leader.Image().LaneTrust(w.group).ResumesAfter)
	began := w.begun[len(w.begun)-1]
	w.Failover(true)
	w.run(10 * time.Second)
	w.logOf("t", quietPartition)[1]++
	w.begun = nil
	w.park(0)
	w.run(30 * time.Second)
	w.requireResumedAt(began)
}

func TestForceOverridesADoubtWithoutAReplay(t *testing.T) {
	w := newQuietWorld(t, missFirstFetch)
	w.setSwitch(lane.On, lane.Options{Force: true})
	w.burst(10_000)
	w.run(40 * time.Second)
	require.Equal(t, 1, w.describe().Lanes.Split, w.notes())
	w.forceOff()
	w.run(3 * time.Minute)
	require.Zero(t, w.describe().Lanes.Split, w.notes())
	w.requireResumedAt(oldRecords + 1)
}

func TestDisableWaitsWhileAPositionIsInDoubt(t *testing.T) {
	for name, end := range map[string]func(*quietWorld){
		"force":    func(w *quietWorld) { w.forceOff() },
		"a commit": func(w *quietWorld) { w.app.onlyProgress = false },
	} {
		t.Run(name, func(t *testing.T) {
			w := newQuietWorld(t, missFirstFetch)
			w.setSwitch(lane.On, lane.Options{Force: true})
			w.burst(10_000)
			w.run(40 * time.Second)
			w.begun = nil
			w.setSwitch(lane.Off, lane.Options{Force: true}) // the option stays stored
			w.run(time.Minute)
			w.Failover(true)
			w.run(time.Minute)
			require.Empty(t, w.begun)
			require.Empty(t, w.table().Holds)
			require.Regexp(t, "waits for a commit of t-5.*lanes disable --force.*skip", w.describe().Lanes.WaitsFor)

			end(w)
			w.run(3 * time.Minute)
			require.Zero(t, w.describe().Lanes.Split, w.notes())
			require.NotContains(t, w.begun, int64(0))
		})
	}
}

// newLiveFeed returns a world whose application begins at the log end.
func newLiveFeed(t *testing.T) *lookWorld {
	w := newLookWorld(t, application{})
	w.app.seek = func(_ int32, committed int64) int64 {
		if committed < 0 {
			return int64(len(w.keys))
		}
		return committed
	}
	w.unordered = true
	w.run(time.Second)
	return w
}

func TestALiveFeedRepeatsNothingWhileANewcomerIsSlowToSync(t *testing.T) {
	for _, gap := range []time.Duration{time.Second / 2, 2 * time.Second, 20 * time.Second} {
		w := newLiveFeed(t)
		w.start(3, w.app)
		w.silence(true)
		w.run(gap)
		w.start(1, w.app)
		w.silence(true)
		all := w.consumers
		w.consumers = all[:3]
		w.run(4 * time.Second)
		w.consumers = all
		w.run(20 * time.Second)
		require.Equal(t, 1, slices.Max(w.processed), gap)
		require.NotContains(t, w.processed[len(w.processed)-1000:], 0, "only the rebalance skips records")
	}
}

func TestALiveFeedWhoseMembersStartTogetherRepeatsNothing(t *testing.T) {
	for _, quiet := range []time.Duration{0, time.Second / 2} {
		w := newLiveFeed(t)
		w.rate = 0
		w.start(4, w.app)
		w.silence(true)
		w.run(quiet)
		w.rate = 3
		w.run(20 * time.Second)
		require.Equal(t, []int{0, 1}, slices.Compact(slices.Clone(w.processed)))
	}
}

// A group that starts learns the log start offsets before the log end offsets.
func TestALogWithAnUnknownEndIsNotTakenForEmpty(t *testing.T) {
	for name, mode := range map[string]lane.Mode{"lanes on": lane.On, "lanes off": lane.Off} {
		t.Run(name, func(t *testing.T) {
			var w *quietWorld
			w = newQuietWorld(t, func(h *event.Holding) { h.FirstKnown = h.FirstKnown && (w == nil || w.lookupTime == 0) })
			w.burst(10_000)
			w.run(40 * time.Second)
			require.Equal(t, 1, w.describe().Lanes.Split, w.notes())
			w.silence(true)
			w.keep(0)
			w.setMode(mode)
			w.begun, w.lookupTime = nil, 2*time.Second
			w.start(1, w.app)
			w.run(time.Second)
			w.start(3, w.app)
			w.run(time.Second)
			w.lookupTime = 0
			w.run(time.Minute)
			w.requireResumedAt(oldRecords + 1)
		})
	}
}
