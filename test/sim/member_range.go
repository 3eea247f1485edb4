package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// rangeMember is a client that shares partitions, as wire/krframe/PROTOCOL.md asks it to.
type rangeMember struct {
	*process
	workers  []keyrange.DeclaredWorker
	lanes    int // handlers that one worker runs at a time
	topics   []string
	reset    keyrange.Reset
	applied  keyrange.Lease
	dropped  bool // it holds less than the coordinator knows, until its next sync
	maxSteps int
	holdings []*holding
	out      bool                // a commit is out
	repeat   time.Duration       // when all is committed again
	load     []keyrange.SlotLoad // to be reported with the next commits
	loads    int                 // how many more times
	loadOf   *partition          // of which
	piece    bool                // gives back parts of what it drains as soon as they are idle
	coarse   int                 // of a thousand commits that may be, how many take the coarse form
	greedy   bool                // reports more steps than it may
	early    int                 // of a thousand commits, how many go out while it joins
}

func (m *rangeMember) describe(j *event.Join) {
	if m.id == "" {
		m.applied = 0 // a new member has applied nothing
	}
	j.Protocols = []image.Protocol{{Name: "keyrange", Metadata: subscription(m.topics, nil)}}
	j.Subscription = &event.Subscription{Topics: m.topics}
	s := &event.RangeSubscription{Applied: m.applied, Reset: m.reset, Workers: m.workers}
	if m.reset == keyrange.ResetDuration {
		s.ResetAge = time.Minute
	}
	for _, h := range m.sorted() {
		if !h.part.topic.gone {
			s.Held = append(s.Held, event.HeldRange{Topic: h.part.topic.name, Partition: h.part.number, Range: h.r, Lease: h.lease})
		}
	}
	j.Range = s
}

// sorted returns the holdings by topic, partition and slot.
func (m *rangeMember) sorted() []*holding {
	slices.SortFunc(m.holdings, func(a, b *holding) int {
		switch {
		case a.part.topic.name != b.part.topic.name:
			return int(a.part.topic.name[0]) - int(b.part.topic.name[0])
		case a.part.topic != b.part.topic:
			return slices.Compare(a.part.topic.id[:], b.part.topic.id[:])
		case a.part.number != b.part.number:
			return int(a.part.number - b.part.number)
		}
		return int(int64(a.r.Lo) - int64(b.r.Lo))
	})
	return m.holdings
}

// ready is true at any time: a range member runs on while it joins.
func (m *rangeMember) ready() bool { return true }

func (m *rangeMember) assign(event.JoinResult) []image.Assignment { return nil }

// synced takes an assignment: all that the member holds from now on. What it goes on holding it goes on from where it is.
func (m *rangeMember) synced(r event.SyncResult) bool {
	a := r.Shared
	if a == nil || !a.Range || a.Epoch < m.applied {
		return false
	}
	if m.applied, m.maxSteps = a.Epoch, max(a.MaxSteps, 1); m.greedy {
		m.maxSteps = 1000
	}
	old := m.holdings
	m.holdings, m.dropped = nil, false
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			for i := range p.Ranges {
				g := &p.Ranges[i]
				if g.Lease > a.Epoch || g.Worker >= len(a.Workers) || len(g.Steps) == 0 || g.Steps[0].Lo != g.Range.Lo {
					return false
				}
				part := m.w.oracle.bind(t.Topic, p.Partition, g)
				if part == nil {
					m.dropped = true
					continue // the topic was deleted meanwhile
				}
				m.holdings = append(m.holdings, m.take(old, part, g, a.Workers[g.Worker]))
			}
		}
	}
	return true
}

// take makes the holding of an assigned range, out of what the member held of it before.
func (m *rangeMember) take(old []*holding, part *partition, g *image.AssignedRange, worker string) *holding {
	h := begin(m, part, g, worker)
	h.asked = m.w.now
	for _, was := range old {
		over := was.r.Overlap(g.Range)
		if was.part != part || was.worker != worker || over.Empty() || was.lease > g.Lease {
			continue
		}
		kept := was.cutTo(over)
		if was.lease != g.Lease { // somebody else may have had it in between, if a release of ours got through unheard
			for r, pos := range h.read.In(over) {
				kept.raiseTo(r, pos.Offset)
			}
		}
		for r, pos := range kept.read.In(over) {
			h.read.Reset(r, pos)
		}
		h.open = append(h.open, kept.open...)
		h.epoch = min(h.epoch, was.epoch)
		h.changed, h.resets = true, h.resets || was.resets
		if was.draining {
			h.asked = min(h.asked, was.asked)
		}
		h.given = h.given || was.given && was.lease == g.Lease // a RELEASE on its way is final
	}
	slices.SortFunc(h.open, func(a, b *work) int { return compareKeys(a.key, b.key) })
	return h
}

// raiseTo moves each slot of r whose progress is below an offset to it.
func (h *holding) raiseTo(r keyrange.Range, to int64) {
	for in, pos := range h.read.In(r) {
		if pos.Offset < to {
			h.forward(in, to)
		}
	}
	for _, w := range slices.Clone(h.open) {
		if r.Has(w.key.slot) && w.queue[0] < to {
			h.forward(keyrange.Range{Lo: w.key.slot, Hi: w.key.slot}, to)
		}
	}
}

// lost drops everything: handlers that run are left alone, and nothing of them counts.
func (m *rangeMember) lost() { m.holdings, m.dropped = nil, true }

// fence takes the member for expired when it has heard nothing for too long.
func (m *rangeMember) fence() bool {
	if !m.overdue() {
		return false
	}
	if len(m.holdings) > 0 && m.producer != nil {
		m.w.stats.add(SelfFenced)
		m.end() // having forgotten its positions, it could go on only in a new session
	} else if len(m.holdings) > 0 {
		m.w.stats.add(SelfFenced)
		m.w.oracle.orphan(m.process, "its process has fenced itself")
		m.lost()
		m.wantJoin()
	}
	return true
}

// pump reads, and starts what may be started.
func (m *rangeMember) pump() {
	if m.fence() {
		return
	}
	for _, h := range m.holdings {
		if h.part.topic.gone || m.producer != nil {
			continue
		}
		if m.stand != leaving {
			h.fill()
		}
		m.startIn(h)
	}
	if m.stand == leaving && m.depart() {
		m.sayGoodbye()
		return
	}
	if !m.out && !m.w.ep.Setting.Lazy && slices.ContainsFunc(m.holdings, func(h *holding) bool { return h.draining && !h.given && h.quiet() }) {
		m.commit()
	}
	if m.producer != nil {
		m.transact()
	}
}

func (m *rangeMember) startIn(h *holding) {
	limit := h.limit()
	for _, w := range h.open {
		if w.running != nil || m.stand == leaving || h.given || w.queue[0] >= limit {
			continue
		}
		m.startOne(h, w)
	}
}

func (m *rangeMember) startOne(h *holding, w *work) {
	if m.handling(w.key) || m.busyLanes(h.worker) >= m.lanes {
		return
	}
	if w.queue[0] < h.part.start { // deleted before it was handled
		w.queue = w.queue[1:]
		w.unpark(h.read.At(w.key.slot).Offset)
		h.changed = true
		if len(w.queue) == 0 {
			h.open = slices.DeleteFunc(slices.Clone(h.open), func(o *work) bool { return o == w })
		}
		return
	}
	w.running = m.handle(w.key, w.queue[0], h.worker, uint64(h.lease), m.finished)
}

func (m *rangeMember) busyLanes(worker string) int {
	n := 0
	for _, r := range m.handlers {
		if r.worker == worker {
			n++
		}
	}
	return n
}

func (m *rangeMember) finished(of *handler) {
	for _, h := range m.holdings {
		if h.finished(of) {
			return
		}
	}
}

// depart gives back all that is idle, and tells whether nothing is left.
func (m *rangeMember) depart() bool {
	if len(m.holdings) == 0 && !m.out {
		return true
	}
	m.commit()
	return false
}

func (m *rangeMember) reads(p *partition) bool {
	return slices.ContainsFunc(m.holdings, func(h *holding) bool { return h.part == p })
}
