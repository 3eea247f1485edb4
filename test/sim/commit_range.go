package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// sentPart is what a commit says of one partition.
type sentPart struct {
	part    *partition
	frame   event.PartitionRanges
	entries []sentEntry
}

// sentEntry is an entry of the fine form, and what it is of.
type sentEntry struct {
	h       *holding
	r       keyrange.Range
	release bool
}

// repeatCommits is after how long a member commits again what has not changed.
const repeatCommits = 5 * time.Second

// commit tells how far the member is, and gives back what it drains and has finished.
func (m *rangeMember) commit() {
	if m.out || m.id == "" || m.stand == apart || (m.stand == joining || m.stand == syncing) && !m.dice.chance(m.early) {
		return
	}
	if m.producer != nil && (m.inTxn || !slices.ContainsFunc(m.holdings, m.giving)) {
		return // its ordinary commits are releases, between transactions
	}
	if m.zombie {
		m.zombie = false
		m.w.stats.add(ZombieCommit)
	} else if m.fence() {
		return
	}
	if m.w.now >= m.repeat { // at the cap, another member's commit may have lowered what this one committed
		m.repeat = m.w.now + repeatCommits
		for _, h := range m.holdings {
			h.changed = true
		}
	}
	if m.stand == syncing {
		for _, h := range m.holdings {
			h.changed = true
		}
	}
	parts := m.report()
	if len(parts) == 0 {
		return
	}
	c := &event.Commit{Version: 9, Group: groupName, MemberID: m.id, InstanceID: m.instance, Generation: m.gen, Retention: -1}
	for _, s := range parts {
		n := len(c.Topics)
		if n == 0 || c.Topics[n-1].Name != s.part.topic.name {
			c.Topics = append(c.Topics, image.OffsetTopic{Name: s.part.topic.name})
			n++
		}
		low := s.frame.Position.Offset
		for i, e := range s.frame.Entries {
			if i == 0 || e.Position.Offset < low {
				low = e.Position.Offset
			}
		}
		c.Topics[n-1].Partitions = append(c.Topics[n-1].Partitions, image.OffsetPartition{Partition: s.part.number, Offset: low, LeaderEpoch: -1})
		c.Ranges = append(c.Ranges, s.frame)
	}
	m.out = true
	sent, gen := m.w.now, m.gen
	name := "commit"
	if slices.ContainsFunc(parts, func(s *sentPart) bool {
		return slices.ContainsFunc(s.entries, func(e sentEntry) bool { return e.release })
	}) {
		name = "release"
	}
	m.conn.send(name, served(c), m.w.ep.Setting.Session/2, func(res event.Result) {
		m.out = false
		r, _ := res.(*event.CommitResult)
		m.committed(parts, r)
		if r != nil && gen == m.gen && r.Code != image.None {
			m.heard(r.Code, sent)
		}
		m.goOn()
	})
	if name == "release" && m.breaks == 2 {
		m.breaks = 0
		m.process.reset()
	}
}

// report collects what is to be committed, partition by partition.
func (m *rangeMember) report() []*sentPart {
	var parts []*sentPart
	for i, all := 0, m.sorted(); i < len(all); {
		j := i
		for j < len(all) && all[j].part == all[i].part {
			j++
		}
		if s := m.reportPart(all[i].part, all[i:j]); s != nil {
			parts = append(parts, s)
		}
		i = j
	}
	return parts
}

func (m *rangeMember) reportPart(part *partition, held []*holding) *sentPart {
	if part.topic.gone {
		return nil
	}
	s := &sentPart{part: part}
	if m.loads > 0 && m.loadOf == part {
		s.frame.Loads = m.load
	}
	if m.reportCoarse(s, held) {
		return s
	}
	s.frame.Form = image.CommitFine
	share := m.maxSteps
	for ; share > 1; share-- { // of steps for each range, so that they are few enough together
		all, last := 0, int64(-1)
		for _, h := range held {
			for _, st := range h.progress(share) {
				if st.to != last {
					all, last = all+1, st.to
				}
			}
		}
		if all <= m.maxSteps {
			break
		}
	}
	for _, h := range held {
		m.reportHolding(s, h, max(share, 1))
	}
	if len(s.frame.Entries) == 0 {
		return nil
	}
	m.reportedLoad(s)
	return s
}

// reportedLoad notes that a load is reported once more: it has to be in several reports to count.
func (m *rangeMember) reportedLoad(s *sentPart) {
	if s.frame.Loads == nil {
		return
	}
	if m.loads--; m.loads > 0 {
		for _, h := range m.holdings {
			h.changed = h.changed || h.part == s.part
		}
	}
}

// reportCoarse says the offset up to which all is done that the worker holds, if that is all there is to say.
func (m *rangeMember) reportCoarse(s *sentPart, held []*holding) bool {
	low, changed, epoch := int64(-1), false, int32(0)
	for _, h := range held {
		if h.worker != held[0].worker || h.resets || h.given || m.giving(h) {
			return false
		}
		changed = changed || h.changed
		for _, st := range h.progress(1) {
			if low < 0 || st.to < low {
				low, epoch = st.to, st.epoch
			}
		}
	}
	// The coarse form speaks of all that the worker holds as far as the coordinator knows.
	if !changed || m.dropped || m.w.ended || !m.dice.chance(m.coarse) { // one offset for all says little beside a key that hangs
		return false
	}
	s.frame.Form, s.frame.Worker, s.frame.Applied = image.CommitCoarse, held[0].worker, m.applied
	s.frame.Position = position(low, epoch)
	for _, h := range held {
		h.changed = false
		s.entries = append(s.entries, sentEntry{h: h})
	}
	m.w.stats.add(CoarseCommit)
	m.reportedLoad(s)
	return true
}

// patience is how long a member waits for a handler before it gives back what lies around its slot.
const patience = time.Second

// inPieces tells whether the member gives back what lies around the slots of handlers that run.
func (m *rangeMember) inPieces(h *holding) bool {
	return (m.piece || m.w.now > h.asked+patience) && (!h.draining || h.until < 0)
}

// giving tells whether the holding, or a part of it, is to be given back now.
func (m *rangeMember) giving(h *holding) bool {
	return h.given || (h.draining || m.stand == leaving) && (h.quiet() || m.inPieces(h) && len(h.idleParts()) > 0)
}

func (m *rangeMember) reportHolding(s *sentPart, h *holding, share int) {
	if h.doubtful {
		return
	}
	all := m.giving(h) && h.quiet()
	if !all && !h.changed && !m.giving(h) {
		return
	}
	var free []keyrange.Range // the parts that are given back
	switch {
	case all:
		free = []keyrange.Range{h.r}
	case m.giving(h) && m.inPieces(h):
		free = h.idleParts()
	}
	if !all && len(free) == 0 && !h.changed {
		return
	}
	h.changed = false
	for _, st := range h.progress(share) {
		// A step is cut where what is given back begins and ends.
		lo := uint64(st.r.Lo)
		for _, f := range free {
			in := st.r.Overlap(f)
			if in.Empty() {
				continue
			}
			if uint64(in.Lo) > lo {
				m.enter(s, h, keyrange.Range{Lo: uint32(lo), Hi: in.Lo - 1}, st, false)
			}
			m.enter(s, h, in, st, true)
			lo = uint64(in.Hi) + 1
		}
		if lo <= uint64(st.r.Hi) {
			m.enter(s, h, keyrange.Range{Lo: uint32(lo), Hi: st.r.Hi}, st, false)
		}
	}
}

func (m *rangeMember) enter(s *sentPart, h *holding, r keyrange.Range, at step, release bool) {
	if release {
		h.given = true
	}
	s.frame.Entries = append(s.frame.Entries, keyrange.CommitRange{
		Range: r, Lease: h.lease, Release: release, Reset: h.resets, Position: position(at.to, at.epoch),
	})
	s.entries = append(s.entries, sentEntry{h: h, r: r, release: release})
}

// committed takes the answer to a commit; nil: none came, and it may have been executed.
func (m *rangeMember) committed(parts []*sentPart, r *event.CommitResult) {
	rejoin := false
	for i, s := range parts {
		code := image.CoordinatorNotAvailable
		var bad []image.RefusedRange
		if r != nil {
			code = r.Code
			if code == image.None && r.Partitions != nil {
				code = r.Partitions[i]
			}
			if r.Refused != nil {
				bad = r.Refused[i]
			}
		}
		if code != image.None && len(bad) == 0 { // the whole
			for _, e := range s.entries {
				e.h.changed = true
				// What was given back may be gone all the same: a record that was reported failed may be committed. Only
				// what its precondition refused was not executed.
				if code == image.IllegalGeneration || code == image.UnknownMemberID || code == image.FencedInstanceID || code == image.InvalidRequest {
					e.h.given = false
				}
			}
			continue
		}
		for j, e := range s.entries {
			refused := image.None
			for _, b := range bad {
				if b.Index == j || s.frame.Form == image.CommitCoarse {
					refused = b.Code
				}
			}
			switch {
			case refused == image.None && e.release:
				m.released(e.h, e.r)
			case refused == image.None:
				e.h.resets = false
			case refused == image.RebalanceInProgress: // it is the member's, under another lease than it knows
				m.w.stats.add(RefusedRange)
				e.h.changed, e.h.given, e.h.doubtful = true, false, true
				rejoin = true
			case refused == image.IllegalGeneration: // it is not the member's: it was given back before, or is lost
				m.w.stats.add(RefusedRange)
				if s.frame.Form == image.CommitCoarse {
					e.r = e.h.r
				}
				m.released(e.h, e.r)
				m.dropped, rejoin = true, true
			default: // it was looked at, and not taken
				m.w.stats.add(RefusedRange)
				e.h.changed, e.h.given = true, false
			}
		}
	}
	if rejoin && m.stand == leaving {
		m.holdings = slices.DeleteFunc(m.holdings, func(h *holding) bool { return h.doubtful })
		m.dropped = true
	} else if rejoin {
		m.wantJoin()
	}
}

// released drops what was given back.
func (m *rangeMember) released(h *holding, r keyrange.Range) {
	var kept []*holding
	for _, now := range m.holdings {
		if now.part != h.part || now.lease != h.lease || now.worker != h.worker || now.r.Overlap(r).Empty() {
			kept = append(kept, now)
			continue
		}
		rest := now.without(r)
		for _, part := range rest {
			part.given = false
		}
		kept = append(kept, rest...)
	}
	m.holdings = kept
}

// served makes the event of a commit each time that it is served: what is served twice must not share what the machine keeps.
func served(c *event.Commit) func(event.ReqID) event.Event {
	return func(id event.ReqID) event.Event {
		again := *c
		again.Topics = slices.Clone(c.Topics)
		again.Req = id
		return &again
	}
}
