package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/layout"
)

const pausedReason = "the group is paused"

// followPause makes the group plan again if an operator has paused or resumed it.
func (g *Group) followPause() {
	if g.paused != g.Image.IsPaused() {
		g.paused = !g.paused
		g.structure++
		g.roundAt = 0 // it is no burst of joins
	}
}

// withholdAll takes the owners out of the target of a paused group, and leaves its pieces.
func (g *Group) withholdAll(p *layout.Plan) {
	for i := 0; g.paused && i < len(p.Pieces); i++ {
		p.Pieces[i] = slices.Clone(p.Pieces[i]) // joined partitions share theirs
		for k := range p.Pieces[i] {
			p.Pieces[i][k].Worker = 0
		}
	}
}
