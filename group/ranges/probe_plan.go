package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A running probe overrides the division. Its lanes go to its holder, which gets nothing else. All other pieces keep their cut, and their
// owners as long as those stay.

// probeState is the part of a probe that the target was computed from.
type probeState struct {
	probeVersion uint64
	probed       map[layout.Key][]keyrange.Range // its lanes; empty: none is running
}

func (g *Group) probeVersion() uint64 {
	if p := g.RunningProbe(); p != nil {
		return p.Version()
	}
	return 0
}

// readProbe copies the lanes of the probe for a target.
func (g *Group) readProbe() {
	l := g.lanes
	l.probeState = probeState{probeVersion: g.probeVersion()}
	if p := g.RunningProbe(); p != nil {
		l.probed = make(map[layout.Key][]keyrange.Range)
		for _, part := range p.Lanes() {
			key := layout.KeyOfProbe(part.Log)
			l.probed[key] = append(l.probed[key], part.Range)
		}
	}
}

func (g *Group) isProbing() bool { return len(g.lanes.probed) > 0 }

// probeImminent reports whether the balancer has to leave the lanes where they are.
func (g *Group) probeImminent() bool {
	p := g.Probes[g.Name]
	return p != nil && p.Imminent()
}

// isProbed reports whether the probe has a slot of a range in any partition of a column.
func (g *Group) isProbed(col *column, r keyrange.Range) bool {
	return !col.isParked(r) && slices.ContainsFunc(col.keys, func(key layout.Key) bool {
		return slices.ContainsFunc(g.lanes.probed[key], func(o keyrange.Range) bool { return !o.Overlap(r).Empty() })
	})
}

// planProbe replaces the pieces of all columns, or ends a probe whose lanes cannot be cut.
func (g *Group) planProbe() {
	if !g.isProbing() {
		return
	}
	p, cuts := g.RunningProbe(), make(map[*column][]keyrange.Range)
	for _, c := range g.lanes.classes {
		if why := g.cutForProbe(c, cuts); why != "" {
			p.GiveUp(why)
			g.readProbe()
			g.structure++
			return
		}
	}
	id, _ := p.Holder()
	var holder keyrange.Worker
	if mb := g.ByID[id]; mb != nil && mb.plain {
		holder = mb.workers[0].Number
	}
	for _, c := range g.lanes.classes {
		p.Include(g.dealForProbe(c, cuts, holder))
	}
	g.readProbe()
}

// cutForProbe adds the cut of each column of a class, or returns why the probe cannot have its lanes.
func (g *Group) cutForProbe(c *class, cuts map[*column][]keyrange.Range) (why string) {
	b := g.newBudget(c)
	for _, col := range c.columns {
		cuts[col] = g.cutWithProbe(col)
		if !g.isProbed(col, keyrange.Whole()) {
			continue
		}
		b.lanes[col] = 1
		if why = g.whyNotCut(col); why == "" {
			why = b.cut(col, cuts[col])
		}
		if why != "" {
			return col.keys[0].String() + " cannot be split: " + why
		}
	}
	return ""
}

// cutWithProbe returns the image's cut of a column, with the lanes of the probe and of the parked slots cut out.
func (g *Group) cutWithProbe(col *column) []keyrange.Range {
	var starts []uint32
	for _, key := range col.keys {
		for _, r := range slices.AppendSeq(slices.Clone(g.lanes.probed[key]), g.partitionOf(key).Cut()) {
			starts = append(starts, r.Lo, r.Hi+1) // after the last slot that is 0
		}
	}
	for _, slot := range col.parked {
		starts = append(starts, slot, slot+1)
	}
	slices.Sort(starts)
	starts = slices.Compact(starts)
	cut := make([]keyrange.Range, len(starts))
	for i, lo := range starts {
		cut[i] = keyrange.Range{Lo: lo, Hi: starts[(i+1)%len(starts)] - 1}
	}
	return cut
}

// dealForProbe gives the ranges of the cuts their owners, and returns those of the holder, which may be 0.
func (g *Group) dealForProbe(c *class, cuts map[*column][]keyrange.Range, holder keyrange.Worker) (lanes []probe.Part) {
	turn := 0
	for _, col := range c.columns {
		if !slices.ContainsFunc(col.keys, g.hasCommit) { // it must keep an owner: the next might begin at the log end
			continue
		}
		col.wantsMerge = col.mustMerge != ""
		col.pieces = make([]lane.Piece, len(cuts[col]))
		for i, r := range cuts[col] {
			col.pieces[i].Range = r
			if g.isProbed(col, r) {
				col.pieces[i].Owner = holder
				for _, key := range col.keys {
					lanes = append(lanes, probe.Part{Log: key.ProbeLog(), Range: r})
				}
			} else if !col.isParked(r) {
				col.pieces[i].Owner = g.bystander(col, r, holder, turn)
				turn++
			}
		}
	}
	return lanes
}

// bystander returns the owner of a piece outside the probe: the present one, the planned one, or else one in turn; 0 if only the holder
// could have it.
func (g *Group) bystander(col *column, r keyrange.Range, holder keyrange.Worker, turn int) keyrange.Worker {
	var former, fit []keyrange.Worker
	if pi := g.partitionOf(col.keys[0]); pi != nil {
		former = append(former, pi.SoleOwner(r).Worker)
	}
	layout.EachTarget(g.target.Of(col.keys[0]), r, func(_ keyrange.Range, w keyrange.Worker) { former = append(former, w) })
	for _, m := range col.class.pool {
		if m.Worker != holder && (!m.WholeOnly || r == keyrange.Whole()) {
			fit = append(fit, m.Worker)
		}
	}
	if i := slices.IndexFunc(former, func(w keyrange.Worker) bool { return slices.Contains(fit, w) }); i >= 0 {
		return former[i]
	}
	if len(fit) == 0 {
		return 0
	}
	return fit[turn%len(fit)]
}

// withholdProbed takes the lanes of the probe out of a column's target while they are revoked. The pieces keep their owner, so that the
// lanes get numbers meanwhile.
func (g *Group) withholdProbed(col *column, target []assignment.Piece) {
	if !g.isProbing() {
		return
	}
	_, granted := g.RunningProbe().Holder()
	for i := range target {
		if !granted && g.isProbed(col, target[i].Range) {
			target[i].Worker = 0
		}
	}
}

// addProbeHolds adds the holds of the probe to the needs of some topics.
func (g *Group) addProbeHolds(needs map[string]*kind.LaneNeeds) {
	for _, h := range probeHolds(g.Group, g.RunningProbe()) {
		if n := needs[h.key.Topic]; n != nil {
			n.Holds = append(n.Holds, h.Hold)
		}
	}
}

// hurryProbe has the commit of a trial judged at once. The sooner a suspect follows its witness, the less can change in between.
func (g *Group) hurryProbe(mb *member) {
	if p := g.RunningProbe(); p != nil {
		if id, _ := p.Holder(); id == mb.ID {
			g.Timers.Arm(&p.Timer, g.Now)
		}
	}
}
