package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

func (w *world) doProcess(p *process, op Op) {
	ms := time.Duration(op.Arg) * time.Millisecond
	switch op.Kind { //nolint:exhaustive // the others are for other parts of the world
	case OpLeave:
		p.leave()
	case OpCrash:
		p.crash()
	case OpPause:
		p.pause(ms, op.Arg2)
	case OpReset:
		switch op.Arg {
		case 1: // with a JoinGroup on the wire
			p.wantJoin()
			p.reset()
		case 2, 3: // with the next RELEASE on the wire, or its answer
			p.breaks = int(op.Arg)
		default:
			p.reset()
		}
	case OpIsolate:
		p.cutTo = w.now + ms
		p.trouble(ms)
	case OpHang:
		if w.lanes == nil || !w.ended { // a pause may defer it into the finale of lanes, which has ended all hangs
			p.hang = ms
		}
	case OpRewind:
		if m, ok := p.member.(interface{ rewind(by int64) }); ok {
			m.rewind(op.Arg)
		}
	case OpSeek:
		p.member.(*consumer).wishSeek(op.Arg, int(op.Arg2))
	case OpBadRecord:
		p.member.(*consumer).failsNext = true
	case OpMischief:
		p.mischief(int(op.Arg))
	case OpHot:
		if m, ok := p.member.(*rangeMember); ok {
			m.reportHot(int(op.Arg))
		}
	case OpRelease:
		if m, ok := p.member.(*rangeMember); ok {
			m.giveBack(int(op.Arg), op.Arg2 == 1)
		}
	case OpRejoin:
		w.changedAt = w.now
		p.wantJoin()
	}
}

// pause lets the process stand still. When it wakes it may act before it looks at the clock.
func (p *process) pause(d time.Duration, wakes int64) {
	p.w.stats.add(Pause)
	to := max(p.pausedTo, p.w.now+d)
	p.pausedTo = to
	p.trouble(d)
	p.w.at(to, func() {
		if p.alive && p.pausedTo == to {
			p.resume()
		}
	})
	switch m, ok := p.member.(*rangeMember); {
	case !ok:
	case wakes == 1:
		m.zombie = true
		p.at(p.w.now, func() {
			for _, h := range m.holdings {
				h.changed = true
			}
			m.commit()
		})
	case wakes == 2:
		m.startLate()
	}
}

// trouble explains what the process and its handlers do until it has heard of the coordinator again.
func (p *process) trouble(d time.Duration) {
	p.w.lanes.fault(d)
	if d > p.w.ep.Setting.Session/2 {
		p.troubled = max(p.troubled, p.w.now+d+2*p.w.ep.Setting.Session)
		p.w.oracle.orphan(p, "its process stood still or was cut off")
	}
}

// startLate starts a record as soon as the process wakes: it had looked at the clock before it stood still.
func (m *rangeMember) startLate() {
	for _, h := range m.holdings {
		for _, w := range h.open {
			if w.running == nil && !m.handling(w.key) && !h.draining && !h.given && w.queue[0] >= h.part.start {
				m.at(m.w.now, func() {
					if slices.Contains(m.holdings, h) && slices.Contains(h.open, w) && w.running == nil && !m.handling(w.key) && h.has(w) && !h.draining && !h.given {
						was := m.explained
						m.explained = "it stood still between its look at the clock and the start"
						w.running = m.handle(w.key, w.queue[0], h.worker, uint64(h.lease), m.finished)
						m.w.oracle.orphan(m.process, m.explained)
						m.explained = was
					}
				})
				return
			}
		}
	}
}

// reportHot reports that a key takes most of the worker's time, with the next two commits.
func (m *rangeMember) reportHot(n int) {
	if len(m.holdings) == 0 {
		return
	}
	h := m.holdings[n%len(m.holdings)]
	for i := range h.part.keys {
		k := h.part.keys[(i+n)%len(h.part.keys)]
		if h.r.Has(k.slot) {
			m.load, m.loads, m.loadOf = []keyrange.SlotLoad{{Slot: k.slot, PerMille: 800}}, 4, h.part
			h.changed = true
			m.commit()
			return
		}
	}
}

// giveBack gives back a range that nobody asked for: by a release, or by leaving it out when it joins again.
func (m *rangeMember) giveBack(n int, omit bool) {
	if len(m.holdings) == 0 || m.stand != settled {
		return
	}
	h := m.holdings[n%len(m.holdings)]
	switch {
	case omit && len(h.busy()) == 0 && !m.out:
		m.holdings = slices.DeleteFunc(m.holdings, func(o *holding) bool { return o == h })
		m.dropped = true
		m.wantJoin()
	case !omit && !h.draining:
		h.draining, h.until = true, -1 // as if it had been asked to
	}
}
