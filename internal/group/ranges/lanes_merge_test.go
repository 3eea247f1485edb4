package ranges_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

func TestAMergeSucceedsAlthoughBurstsOutrunItsHolds(t *testing.T) {
	w := splitWorld(t, 2)
	w.keep(1)
	c, wasHeld := w.consumers[0], false
	for range time.Minute / laneStep {
		w.run(laneStep)
		held := len(w.table().Holds) > 0
		if held && !wasHeld { // one lane is fetched from a daemon that has yet to apply the hold
			w.rate = 200
			w.run(laneStep)
			w.rate = 5
			number := slices.Min(slices.Collect(maps.Keys(c.positions)))
			l, _ := w.table().Lane(number)
			for at := w.next(l.Range, c.positions[number]); at < int64(len(w.keys)); at = w.next(l.Range, at+1) {
				w.processed[at]++
				c.positions[number] = at + 1
			}
		}
		wasHeld = held
	}
	require.Equal(t, 1, w.noticed(event.LanesNotMerged))
	w.requireWhole()
	require.Zero(t, w.finish())
}
