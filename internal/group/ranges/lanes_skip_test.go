package ranges_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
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
		"at once":            func(*lookWorld) {},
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
