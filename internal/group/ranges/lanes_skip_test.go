package ranges_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// seeksToEndOnce is one process that skips the backlog of each number that it has not had.
func (w *lookWorld) seeksToEndOnce(known ...int32) *application {
	return &application{seek: func(number int32, committed int64) int64 {
		if slices.Contains(known, number) {
			return committed
		}
		known = append(known, number)
		return int64(len(w.keys))
	}}
}

// runUntil takes steps until a condition holds.
func (w *lookWorld) runUntil(done func() bool) {
	w.T.Helper()
	for steps := 0; !done(); steps++ {
		require.Less(w.T, steps, 600, "the condition never holds")
		w.run(laneStep)
	}
}

func (w *lookWorld) isSplit() bool { return w.image().IsRange() && w.part(0).Lanes != nil }

func newFencedLookWorld(t *testing.T) *lookWorld {
	t.Helper()
	w := &lookWorld{watchdogWorld: &watchdogWorld{laneWorld: newLaneWorld(t, fenced, func(c *group.Config) { c.Lanes.Inspects = true }), app: new(application)}}
	w.inspect = w.answerInspection
	return w
}

// newSeekingWorld has a member with a backlog, and three processes that have just joined it.
func newSeekingWorld(t *testing.T, cooperative bool) *lookWorld {
	t.Helper()
	w := newFencedLookWorld(t)
	w.cooperative, w.rate = cooperative, 60
	w.app = w.seeksToEndOnce(0)
	w.begin()
	for range 3 {
		w.start(1, w.seeksToEndOnce())
	}
	return w
}

func TestASkipInANewLaneIsUndone(t *testing.T) {
	found := func(w *lookWorld) { w.runUntil(func() bool { return len(w.describe().Lanes.Findings) > 0 }) }
	for name, disturb := range map[string]func(*lookWorld){
		"at once": func(*lookWorld) {},
		"across an election": func(w *lookWorld) { found(w); w.Failover(true) },
	} {
		for _, cooperative := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " cooperative=", cooperative), func(t *testing.T) {
				w := newSeekingWorld(t, cooperative)
				disturb(w)
				found(w)
				w.rate = 1
				w.run(20 * time.Second)
				require.Zero(t, w.finish())
				w.requireFindings("fell_back skip")
				require.Contains(t, w.consumers[0].positions, int32(0), "the former owner")

				w.keep(0)
				w.grow(4, w.app)
				w.requireFindings("fell_back skip")
				w.setMode(lane.Off)
				w.setMode(lane.On)
				w.run(15 * time.Second)
				require.Equal(t, 4, w.working())
			})
		}
	}
}

func TestASkipStaysUndoneIfLanesAreDisabledAtOnce(t *testing.T) {
	w := newSeekingWorld(t, false)
	w.runUntil(func() bool { return len(w.describe().Lanes.Findings) > 0 })
	w.rate = 1
	w.setMode(lane.Off)
	w.run(20 * time.Second)
	w.finish()
}

func TestASkipInAFurtherSplitIsUndone(t *testing.T) {
	w := newFencedLookWorld(t)
	w.begin()
	w.grow(1, w.app)
	w.rate = 120
	*w.app = *w.seeksToEndOnce(slices.Concat([]int32{0}, w.consumers[0].numbers(), w.consumers[1].numbers())...)
	w.start(2, w.app)
	w.run(4 * time.Second)
	w.rate = 1
	w.run(15 * time.Second)
	w.finish()
	w.requireFindings("fell_back skip")
}

func (c *plainConsumer) numbers() (numbers []int32) {
	for n := range c.positions {
		numbers = append(numbers, n)
	}
	return numbers
}

// newLateWorld has four members, of which the first has never resumed from a commit. Lanes are still off.
func newLateWorld(t *testing.T, cooperative bool, app application) *lookWorld {
	t.Helper()
	w := newLookWorld(t, app)
	w.cooperative = cooperative
	w.setMode(lane.Default)
	w.grow(4, w.app)
	w.Failover(true)
	return w
}

func TestASinkBehindItsCommitsIsFoundBeforeTheSplit(t *testing.T) {
	for _, cooperative := range []bool{false, true} {
		w := newLateWorld(t, cooperative, application{seek: func(number int32, committed int64) int64 {
			require.Zero(t, number, "it has no stored offset of a lane")
			return committed - 20
		}})
		w.setMode(lane.On)
		w.run(15 * time.Second)
		w.requireFindings("withheld first_fetch")
		require.Empty(t, w.table().Holds)
		w.finish()
	}
}

func TestTheSplitOfAnEmptyPartitionSparesNoResumption(t *testing.T) {
	for _, cooperative := range []bool{false, true} {
		w := newLookWorld(t, application{interval: longPoll, onlyProgress: true, seek: func(number int32, committed int64) int64 {
			require.False(t, number > 1 && committed > 0, "it has no stored offset of a lane")
			return max(0, committed-20)
		}})
		w.topic("t", 1, 2)
		w.logOf("t", 0)[1], w.logOf("t", 1)[1] = 0, 0
		w.spreads, w.cooperative = true, cooperative
		w.start(2, w.app)
		w.run(4 * longPoll)
		w.consumers[0].busyUntil = w.Now.Add(5 * time.Second) // the owner of the empty partition is quicker
		w.grow(2, w.app)
		require.NotNil(t, w.part(1).Lanes)
		require.Nil(t, w.part(0).Lanes)
		w.requireFindings("warning first_fetch")
	}
}

func TestAResumptionCostsOneHeartbeatAndNoPoll(t *testing.T) {
	for _, cooperative := range []bool{false, true} {
		var took [2]time.Duration
		for i, force := range []bool{true, false} {
			w := newLateWorld(t, cooperative, application{})
			resumptions, handled := 0, 0
			w.app.seek = func(number int32, committed int64) int64 {
				if number == 0 {
					resumptions++
					handled = w.consumers[0].handled
				}
				return committed
			}
			began := w.Now
			w.setSwitch(lane.On, lane.Options{Force: force})
			w.runUntil(w.isSplit)
			require.Equal(t, i, resumptions)
			require.True(t, force || handled == w.consumers[0].handled, "it got records of the whole partition")
			w.runUntil(func() bool { return w.working() == 4 })
			took[i] = w.Now.Sub(began)
			require.Zero(t, w.finish())
			require.Empty(t, w.table().Holds)
		}
		require.Less(t, took[1]-took[0], 2*time.Second, "two heartbeats")
	}
}

func TestAResumptionIsRemembered(t *testing.T) {
	w := newLookWorld(t, application{})
	w.cooperative = true
	w.begin()
	w.keep(0)
	w.grow(1, w.app) // a restart, as on Kafka
	w.Failover(true)
	w.run(time.Second)
	w.app.seek = func(number int32, committed int64) int64 {
		require.NotZero(t, number, "a second resumption")
		return committed
	}
	w.split()
}

func TestHabitsOutliveACrashLoop(t *testing.T) {
	for cause, app := range map[string]application{
		"no_offset_fetch": {neverAsks: true},
		"first_fetch":     {seek: func(_ int32, committed int64) int64 { return committed - 20 }},
	} {
		t.Run(cause, func(t *testing.T) {
			w := newLookWorld(t, app)
			park := event.ChangePark{Op: image.OpPark, Slot: slotOf(badKey)}
			for range 2 {
				w.grow(1, w.app)
				w.keep(0)
			}
			w.requireRefusal(park, "resume from its commits")
			w.Failover(true)
			w.start(1, w.app)
			for range 50 {
				w.requireRefusal(park, "resume from its commits")
				w.run(laneStep)
			}
			w.requireFindings("withheld " + cause)

			w.keep(0)
			w.grow(1, &application{})
			w.keep(0)
			w.park(badKey)
		})
	}
}
