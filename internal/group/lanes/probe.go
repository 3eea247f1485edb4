package lanes

import (
	"slices"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A running probe overrides the division. Its lanes go to its holder, which gets nothing else. All other pieces keep their cut, and their
// owners as long as those stay.

func (pl *Planner) probeVersion() uint64 {
	if p := pl.group.RunningProbe(); p != nil {
		return p.Version()
	}
	return 0
}

// readProbe copies the lanes of the probe for a target.
func (pl *Planner) readProbe() {
	pl.plannedProbe, pl.probed = pl.probeVersion(), nil
	if p := pl.group.RunningProbe(); p != nil {
		pl.probed = make(map[layout.Key][]keyrange.Range)
		for _, part := range p.Lanes() {
			key := layout.KeyOfProbe(part.Log)
			pl.probed[key] = append(pl.probed[key], part.Range)
		}
	}
}

func (g *common) isProbing() bool { return len(g.probed) > 0 }

// probeImminent reports whether the balancer has to leave the lanes where they are.
func (g *common) probeImminent() bool {
	p := g.lanes.Probes[g.group.Name]
	return p != nil && p.Imminent()
}

// isProbed reports whether the probe has a slot of a range in any partition of a co-partitioned set.
func (pl *Planner) isProbed(cp *copartitioned, r keyrange.Range) bool {
	return !cp.isParked(r) && slices.ContainsFunc(cp.keys, func(key layout.Key) bool {
		return slices.ContainsFunc(pl.probed[key], func(o keyrange.Range) bool { return !o.Overlap(r).Empty() })
	})
}

// planProbe replaces the pieces of all co-partitioned sets, or ends a probe whose lanes cannot be cut.
func (pl *Planner) planProbe() {
	if !pl.isProbing() {
		return
	}
	p, cuts := pl.group.RunningProbe(), make(map[*copartitioned][]keyrange.Range)
	for _, ts := range pl.topicSets {
		if why := pl.cutForProbe(ts, cuts); why != "" {
			p.GiveUp(why)
			pl.readProbe()
			pl.host.Replan()
			return
		}
	}
	id, _ := p.Holder()
	var holder keyrange.Worker
	if mb := pl.host.Member(id); mb != nil && mb.Plain {
		holder = mb.Workers[0].Number
	}
	for _, ts := range pl.topicSets {
		p.Include(pl.dealForProbe(ts, cuts, holder))
	}
	pl.readProbe()
}

// cutForProbe adds the cut of each co-partitioned set of a topic set, or returns why the probe cannot have its lanes.
func (pl *Planner) cutForProbe(ts *topicSet, cuts map[*copartitioned][]keyrange.Range) (why string) {
	b := pl.newBudget(ts)
	for _, cp := range ts.copartitions {
		cuts[cp] = pl.cutWithProbe(cp)
		if !pl.isProbed(cp, keyrange.Whole()) {
			continue
		}
		b.lanes[cp] = 1
		if why = pl.whyNotCut(cp); why == "" {
			why = b.cut(cp, cuts[cp])
		}
		if why != "" {
			return cp.keys[0].String() + " cannot be split: " + why
		}
	}
	return ""
}

// cutWithProbe returns the image's cut of a co-partitioned set, with the lanes of the probe and of the parked slots cut out.
func (pl *Planner) cutWithProbe(cp *copartitioned) []keyrange.Range {
	var starts []uint32
	for _, key := range cp.keys {
		for _, r := range slices.AppendSeq(slices.Clone(pl.probed[key]), pl.partitionOf(key).Cut()) {
			starts = append(starts, r.Lo, r.Hi+1) // after the last slot that is 0
		}
	}
	for _, slot := range cp.parked {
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
func (pl *Planner) dealForProbe(ts *topicSet, cuts map[*copartitioned][]keyrange.Range, holder keyrange.Worker) (lanes []probe.Part) {
	turn := 0
	for _, cp := range ts.copartitions {
		if !slices.ContainsFunc(cp.keys, pl.hasCommit) { // it must keep an owner: the next might begin at the log end
			continue
		}
		cp.wantsMerge = cp.mustMerge != ""
		cp.pieces = make([]lane.Piece, len(cuts[cp]))
		for i, r := range cuts[cp] {
			cp.pieces[i].Range = r
			if pl.isProbed(cp, r) {
				cp.pieces[i].Owner = holder
				for _, key := range cp.keys {
					lanes = append(lanes, probe.Part{Log: key.ProbeLog(), Range: r})
				}
			} else if !cp.isParked(r) {
				cp.pieces[i].Owner = pl.bystander(cp, r, holder, turn)
				turn++
			}
		}
	}
	return lanes
}

// bystander returns the owner of a piece outside the probe: the present one, the planned one, or else one in turn; 0 if only the holder
// could have it.
func (pl *Planner) bystander(cp *copartitioned, r keyrange.Range, holder keyrange.Worker, turn int) keyrange.Worker {
	var former, fit []keyrange.Worker
	if pi := pl.partitionOf(cp.keys[0]); pi != nil {
		former = append(former, pi.SoleOwner(r).Worker)
	}
	layout.EachTarget(pl.host.Target().Of(cp.keys[0]), r, func(_ keyrange.Range, w keyrange.Worker) { former = append(former, w) })
	for _, m := range cp.topicSet.pool {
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

// withholdProbed takes the lanes of the probe out of a co-partitioned set's target while they are revoked. The pieces keep their owner, so that the
// lanes get numbers meanwhile.
func (pl *Planner) withholdProbed(cp *copartitioned, target []assignment.Piece) {
	if !pl.isProbing() {
		return
	}
	_, granted := pl.group.RunningProbe().Holder()
	for i := range target {
		if !granted && pl.isProbed(cp, target[i].Range) {
			target[i].Worker = 0
		}
	}
}

// addProbeHolds adds the holds of the probe to the needs of some topics.
func (pl *Planner) addProbeHolds(needs map[string]*kind.LaneNeeds) {
	for _, h := range ProbeHolds(pl.group, pl.group.RunningProbe()) {
		if n := needs[h.Key.Topic]; n != nil {
			n.Holds = append(n.Holds, h.Hold)
		}
	}
}

// PartHold is a hold and its partition.
type PartHold struct {
	Key layout.Key
	lane.Hold
}

// ProbeHolds returns the holds for the holder of a probe, which may be nil: one for the lanes of a partition that stop at the same offset.
func ProbeHolds(g *kind.Group, p *kind.Probing) (holds []PartHold) {
	if p == nil {
		return nil
	}
	id, _ := p.Holder()
	holder := g.Image.MemberIndex(id)
	if holder < 0 {
		return nil
	}
	clients, offsets := []lane.Client{g.LaneState.Client(g.Image.Members[holder].Client)}, p.Holds()
	until := renewedUntil(g.Leader.Wall)
	for i, l := range p.Lanes() {
		key := layout.KeyOfProbe(l.Log)
		if n := len(holds); n == 0 || holds[n-1].Key != key || holds[n-1].Offset != offsets[i] {
			holds = append(holds, PartHold{key, lane.Hold{Group: g.Name, Partition: l.Partition, Offset: offsets[i], Until: until, Clients: clients}})
		}
		last := &holds[len(holds)-1]
		last.Ranges = append(last.Ranges, l.Range)
	}
	return holds
}
