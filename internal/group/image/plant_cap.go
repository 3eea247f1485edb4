package image

import (
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// plantCap implements two planted faults at the limit of steps: it merges the last step to the offset of the one before (dropped step), or
// to the higher of the two (merge to the higher offset).
func plantCap(f *keyrange.Frontier, limit int) {
	for f.Len() > limit {
		var last, before keyrange.Range
		var to, lastAt keyrange.Position
		for r, at := range f.All() {
			before, to = last, lastAt
			last, lastAt = r, at
		}
		if plant.MergeHigher && to.Less(lastAt) {
			last, to = before, lastAt
		}
		f.Reset(last, to)
	}
}
