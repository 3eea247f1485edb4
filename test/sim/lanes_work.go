package sim

import (
	"time"
)

// In the world of work, backlogs come to single partitions, members are unequal, and a slow key wanders. No member may stay idle while
// another has a backlog that can be divided, whatever either has been through.

const (
	// A backlog can be divided if its owner needs divisibleWork for the records beside those of its longest key.
	divisibleWork = 20 * time.Second
	// idlePatience covers a measurement and a rebalance, each of which waits for polls with a slow key.
	idlePatience = 45 * time.Second
	// backlogFactor turns the size of a burst into that of a backlog.
	backlogFactor = 60
)

var workProfile = profile{
	name: "work", pace: 6 * time.Second,
	weights: weights{OpStartConsumer: 100, OpLeave: 15, OpBurst: 10, OpSlowKey: 10, OpElect: 4, OpLead: 2},
	shape: func(d dice, s *Setting) {
		s.Topics, s.Partitions = 1, []int{1, 2, 6}[d.below(3)]
		s.Seats, s.Keys = 3+d.below(4), 96
		s.MaxOwners, s.Rebalance, s.Drain = 32, time.Minute, time.Minute
		s.Handler, s.Rate = 100*time.Millisecond, time.Duration(s.Partitions)*2*time.Second
		s.Lanes.Work, s.Lanes.BySetting = true, true
		s.Lanes.Traits = careful
	},
}

// handlerTime returns the mean time of an ordinary record at a process.
func (p *process) handlerTime() time.Duration {
	if s := &p.w.ep.Setting; !s.Lanes.Work || p.seat%3 != 1 {
		return s.Handler
	}
	return 3 * p.w.ep.Setting.Handler
}

// work returns the time that a consumer needs for the records that it has yet to fetch, and for those of its longest key.
func (m *consumer) work() (all, longest time.Duration) {
	byKey := make(map[*key]time.Duration)
	for _, h := range m.held {
		p := h.means.part
		if p == nil || h.next < 0 {
			continue
		}
		for _, r := range p.records[min(h.next, p.end()):] {
			if !h.means.slots.Has(r.key.slot) {
				continue
			}
			cost := m.handlerTime()
			if r.key == m.w.lanes.slow {
				cost = slowHandler
			}
			all += cost
			byKey[r.key] += cost
			longest = max(longest, byKey[r.key])
		}
	}
	return all, longest
}

// watchWork checks the rule each second. A new leader has to measure anew.
func (l *laneWorld) watchWork() {
	w := l.w
	idleSince, term := make(map[*consumer]time.Duration), w.cluster.term
	var look func()
	look = func() {
		var behind *consumer
		var idle []*consumer
		if !w.ended {
			l.drainedAt = w.now + quiet // during a rebalance a backlog is no member's
		}
		for _, m := range l.admitted() {
			all, longest := m.work()
			switch {
			case all <= 2*slowHandler:
				idle = append(idle, m)
				continue
			case all-longest > divisibleWork:
				behind = m
			}
			if all > divisibleWork/2 {
				l.drainedAt = w.now + quiet
			}
			delete(idleSince, m)
		}
		if behind == nil || term != w.cluster.term {
			clear(idleSince)
			term = w.cluster.term
		}
		for _, m := range idle {
			if _, known := idleSince[m]; !known {
				idleSince[m] = w.now
			}
			if w.now > idleSince[m]+idlePatience {
				all, _ := behind.work()
				w.fail("idle beside a backlog: %s since %v, and %s has work for %v", m, idleSince[m], behind, all)
			}
		}
		w.after(time.Second, look)
	}
	look()
}
