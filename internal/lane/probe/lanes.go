package probe

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file chooses the lanes of a probe, and follows them.

const (
	// A probe has leastLanes, so that most records have a witness. That doubles after each one in vain, up to maxRefinements times.
	leastLanes     = 4
	maxRefinements = 3
	// narrowest is the size of a lane that a probe does not halve: its halves would hardly recur, and use up numbers.
	narrowest = 1 << (32 - 6)
)

// track is a lane of a probe.
type track struct {
	// Position has an owner only if that holds this very lane. Committed is -1 if the partition has no commit.
	Position
	records  []lane.Record // the first pending ones
	listed   bool          // records, next and horizon count
	next     int64         // no pending record lies below
	horizon  int64         // the log end at the first answer; the record of the stall lies below
	passed   int64         // the offset after the last record that was committed during the probe
	hold     int64         // the records below it are released
	failures int           // of its witnesses
}

func (t *track) take(a *Answer) {
	if !t.listed {
		t.horizon = a.End
	}
	t.records, t.next = a.Records, a.Next
	t.listed = true
}

// backlog returns the known records that were there at the stall.
func (t *track) backlog() []lane.Record { return t.records[:t.countBelow(t.horizon)] }

func (t *track) countBelow(offset int64) int {
	n, _ := slices.BinarySearchFunc(t.records, offset, func(r lane.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
	return n
}

func (t *track) isDone() bool {
	return t.Committed < 0 || t.listed && max(t.next, t.Committed) >= t.horizon
}

func (p *Probe) track(part Part) *track {
	if i := slices.IndexFunc(p.lanes, func(t *track) bool { return t.Part == part }); i >= 0 {
		return p.lanes[i]
	}
	return nil
}

// scope returns the parts of the member of a stall, since any of them may have the bad record. If they may lack a witness, the widest
// other part of the topic joins them.
func (p *Probe) scope(stalled *rest, member string) (parts []Part) {
	var widest *rest
	for _, r := range p.rests {
		switch {
		case r.lastOwner == member || r.failedBy == member:
			parts = append(parts, r.Part)
		case r.Topic == stalled.Topic && (widest == nil || r.Range.Size() > widest.Range.Size()):
			widest = r
		}
	}
	if widest != nil && (!stalled.hasManyKeys() || stalled.Range.Size() <= narrowest) {
		parts = append(parts, widest.Part)
	}
	return parts
}

// refine halves parts until they are lanes, enough of them, and not shared.
func refine(parts []Part, least int, shared func(Part) bool) []Part {
	for {
		i := slices.IndexFunc(parts, func(p Part) bool {
			return p.Range == keyrange.Whole() || p.Range.Size() > narrowest && shared != nil && shared(p)
		})
		if i < 0 {
			widest := slices.MaxFunc(parts, func(a, b Part) int { return cmp.Compare(a.Range.Size(), b.Range.Size()) })
			if len(parts) >= least || widest.Range.Size() <= narrowest {
				return parts
			}
			i = slices.Index(parts, widest)
		}
		low, high := lane.Halves(parts[i].Range)
		parts = slices.Replace(parts, i, i+1, Part{parts[i].Log, low}, Part{parts[i].Log, high})
	}
}

// Lanes returns the lanes of a running probe.
func (p *Probe) Lanes() []Part {
	parts := make([]Part, len(p.lanes))
	for i, t := range p.lanes {
		parts[i] = t.Part
	}
	return parts
}

// Holder returns the member that is to have all lanes of the probe and nothing else, and whether it may have them now. id may be "".
func (p *Probe) Holder() (id string, granted bool) {
	return p.holder, p.state == Granting || p.state == Trying
}

// Holds returns for each of [Probe.Lanes] the offset from which its records are withheld.
func (p *Probe) Holds() []int64 {
	holds := make([]int64, len(p.lanes))
	for i, t := range p.lanes {
		holds[i] = t.hold
	}
	return holds
}

// Include makes disjoint parts lanes of a running probe, in place of those that they overlap: joined partitions have the same cut and
// the same owners. If any is new, the search begins again.
func (p *Probe) Include(parts []Part) {
	for _, part := range parts {
		if p.state == Parking || p.track(part) != nil {
			continue
		}
		p.lanes = slices.DeleteFunc(p.lanes, func(t *track) bool { return t.overlaps(part) })
		p.lanes = append(p.lanes, &track{Part: part, Committed: -1})
		p.evidence = evidence{}
		p.revoke()
	}
}

// followLanes brings the lanes up to the facts. It reports whether any member holds a slot of them, or the holder another part, and
// whether an offset has moved back over a record.
func (p *Probe) followLanes(f *Facts) (held, rewound bool) {
	byLog := make(map[Log][]Position)
	for _, at := range f.Positions {
		byLog[at.Log] = append(byLog[at.Log], at)
		held = held || at.Owner != "" && at.Owner == p.holder
	}
	for _, t := range p.lanes {
		now := Position{Part: t.Part, Committed: -1}
		for _, at := range byLog[t.Log] {
			if !at.overlaps(t.Part) {
				continue
			}
			held = held || at.Owner != ""
			now.Committed = at.Committed
			if at.Part == t.Part {
				now = at
			}
		}
		if now.Committed < t.Committed { // the list may have a gap now
			t.records, t.next = nil, now.Committed
			rewound = rewound || now.Committed < t.passed
		}
		t.Position = now
		if n := t.countBelow(t.Committed); n > 0 {
			t.passed = t.records[n-1].Offset + 1
			t.records = t.records[n:]
		}
	}
	return held, rewound
}

func (p *Probe) searchQuestions() (questions []Question) {
	for _, t := range p.lanes {
		if t.Committed >= 0 {
			questions = append(questions, Question{Part: t.Part, From: max(t.Committed, p.logs[t.Log].start), Most: maxTrial, Aborted: p.aborted})
		}
	}
	return questions
}
