package tasks

import "slices"

// placeStandbys keeps the standbys that are still valid, fills the vacancies, and evens the members' stateful tasks of all roles out.
func (g *group) placeStandbys() {
	want := max(min(g.cfg.Standbys, len(g.threads)-1), 0)
	totals := make([]int32, len(g.members))
	var stateful []*task
	for i := range g.tasks {
		t := &g.tasks[i]
		if !g.subs[t.sub].Stateful {
			continue
		}
		stateful = append(stateful, t)
		before := t.standbys
		t.standbys = nil
		for _, m := range before {
			if len(t.standbys) < want && !g.hasTask(g.process[m], t) {
				t.standbys = append(t.standbys, m)
				totals[m]++
			}
		}
		totals[t.claimant()]++
	}
	if want == 0 {
		return
	}
	s := newScale(g, totals)
	for _, choose := range []func(*scale, *task) int32{g.formerHolder, g.lightestWithout} {
		for _, t := range stateful {
			// A warm-up is a copy too, and when it is done the former owner has the state for a standby.
			for len(t.standbys) < want && (t.next == none || len(t.standbys) < want-1) {
				m := choose(s, t)
				if m == none {
					break
				}
				t.standbys = append(t.standbys, m)
				s.add(m, 0, 1)
			}
		}
	}
	// A standby that moves starts from nothing, and would compete with the warm-ups.
	if g.warmups == 0 {
		g.evenStandbys(s, stateful, int32((len(stateful)*(want+1)+len(g.members)-1)/len(g.members)))
		g.evenStandbys(s, stateful, 0)
	}
}

func (g *group) hasTask(process int32, t *task) bool {
	in := func(m int32) bool { return m != none && g.process[m] == process }
	return in(t.owner) || in(t.next) || slices.ContainsFunc(t.standbys, in)
}

// formerHolder returns a member of the process that has most of the task's state, among those without the task; none if there is none.
func (g *group) formerHolder(s *scale, t *task) int32 {
	var best *state
	for i := range t.states {
		if state := &t.states[i]; (best == nil || state.ahead(best)) && !g.hasTask(state.process, t) {
			best = state
		}
	}
	switch {
	case best == nil:
		return none
	case best.holder != none:
		return best.holder
	}
	return s.lightestOf(best.process)
}

// lightestWithout returns the member with the fewest tasks in the processes without the task; none if all have it.
func (g *group) lightestWithout(s *scale, t *task) int32 {
	var buffer [4]int32
	barred := buffer[:0]
	m := s.lightest()
	for ; !s.barred[g.process[m]] && g.hasTask(g.process[m], t); m = s.lightest() {
		barred = append(barred, g.process[m])
		s.bar(g.process[m], true)
	}
	if s.barred[g.process[m]] {
		m = none
	}
	for _, process := range barred {
		s.bar(process, false)
	}
	return m
}

// evenStandbys moves standbys from members that have more than floor tasks to members that have at least two less, until none can move.
func (g *group) evenStandbys(s *scale, stateful []*task, floor int32) {
	for moved := true; moved; {
		moved = false
		// A standby that has no state yet costs nothing to move, so those go first.
		for _, started := range []bool{false, true} {
			for _, t := range stateful {
				for n, from := range t.standbys {
					if s.total[from] <= max(floor, s.total[s.lightest()]+1) || (t.stateIn(g.process[from]) != nil) != started {
						continue
					}
					to := s.lightestOf(g.process[from])
					if other := g.lightestWithout(s, t); other != none && s.total[other] < s.total[to] {
						to = other
					}
					if s.total[from]-s.total[to] > 1 {
						t.standbys[n], moved = to, true
						s.add(from, 0, -1)
						s.add(to, 0, 1)
					}
				}
			}
		}
	}
}
