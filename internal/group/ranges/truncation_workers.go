package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A worker usually finds a truncation by itself, goes back, and commits with RESET. Revoking its ranges as well would repeat the records
// that it has handled since. So a verdict spares such ranges, and waits a little for the commits of the others.

// resetPatience covers a worker's next fetch from a new leader, and its next commit.
const resetPatience = 10 * time.Second

// maxResets bounds the ranges of a partition whose RESET is remembered. Further ones are revoked.
const maxResets = 4 * image.MaxPieces

// resetRange is a range that its worker has committed with RESET.
type resetRange struct {
	keyrange.Range
	at time.Duration
}

// hasReset reports whether a commit takes any range back.
func hasReset(r *image.RangeCommit) bool {
	for i := range r.Topics {
		t := &r.Topics[i]
		for j := range t.Compact {
			if t.Compact[j].Reset {
				return true
			}
		}
		for j := range t.Partitions {
			if slices.ContainsFunc(t.Partitions[j].Entries, func(e keyrange.CommitRange) bool { return e.Reset }) {
				return true
			}
		}
	}
	return false
}

// noteResets returns the function that notes the ranges with RESET once their commit is applied.
func (g *Group) noteResets(r *image.RangeCommit) func(image.Outcome) {
	type note struct {
		log *logState
		keyrange.Range
	}
	var notes []note
	for i := range r.Topics {
		t := &r.Topics[i]
		for _, p := range t.Expanded() {
			l := g.logs[layout.NewKey(t.Name, g.Leader.Durable.PresentID(t.Name, t.ID), p.Partition)]
			for _, e := range p.Entries {
				if e.Reset && l != nil {
					notes = append(notes, note{l, e.Range})
				}
			}
		}
	}
	return func(o image.Outcome) {
		for _, n := range notes {
			if o.Code == image.None && o.Refused == nil && len(n.log.resets) < maxResets {
				n.log.resets = append(n.log.resets, resetRange{n.Range, g.Leader.Now})
			}
		}
		g.reconcileAfter(o)
	}
}

// forgetResets drops the RESETs that cannot be of a truncation yet to be found, since a later lookup has found the log intact.
func (l *logState) forgetResets() {
	l.resets = slices.DeleteFunc(l.resets, func(r resetRange) bool { return r.at+cacheLag < l.askedAt })
}

// notRewound returns the parts of some ranges that their workers have not taken back to the present log.
func (l *logState) notRewound(pi *image.PartitionImage, ranges []keyrange.Range) []keyrange.Range {
	for _, reset := range l.resets {
		for r, p := range pi.Frontier.In(reset.Range) {
			// The RESET may be of an earlier truncation.
			lost := p.LeaderEpoch >= 0 && p.LeaderEpoch < l.epoch || p.Offset > l.end && reset.at < l.askedAt && pi.LowSince < l.judgedAt
			if p.Offset <= l.truncation.at || !lost {
				ranges = withoutRange(ranges, r.Overlap(reset.Range))
			}
		}
	}
	return ranges
}

func withoutRange(ranges []keyrange.Range, cut keyrange.Range) (rest []keyrange.Range) {
	for _, r := range ranges {
		if r.Overlap(cut).Empty() {
			rest = append(rest, r)
			continue
		}
		if r.Lo < cut.Lo {
			rest = append(rest, keyrange.Range{Lo: r.Lo, Hi: cut.Lo - 1})
		}
		if cut.Hi < r.Hi {
			rest = append(rest, keyrange.Range{Lo: cut.Hi + 1, Hi: r.Hi})
		}
	}
	return rest
}

// awaitsResets reports whether the ranges that a truncation affects are left to their workers for now. Anyone else would go on from a
// position of the lost log, and a transaction would make one final.
func (g *Group) awaitsResets(pi *image.PartitionImage, l *logState, affected []keyrange.Range) bool {
	if g.Leader.Now >= l.foundAt+resetPatience || pi.Lanes != nil || g.Image.Undecided(pi.Topic, pi.Partition, keyrange.Whole()) {
		return false
	}
	held := false
	for _, r := range affected {
		for piece, owner := range pi.Owners.In(r) {
			if owner.Free() && !pi.IsParked(piece) || g.Image.Ranges.IsPlain(owner.Worker) {
				return false
			}
			held = held || !owner.Free()
		}
	}
	return held
}
