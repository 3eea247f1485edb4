package tasks

import (
	"math"
	"slices"
	"strings"
)

// none is the index of no member.
const none = -1

// group is the input of one call of Assign, with members, processes and tasks as indexes.
type group struct {
	cfg     *Config
	members []Member
	process []int32   // of each member
	threads [][]int32 // the members of each process
	subs    []Subtopology
	first   []int32 // the first task of each sub-topology
	subByID map[string]int32
	tasks   []task // in the order of their ids
	warmups int    // tasks that have a next owner
}

type task struct {
	sub      int32
	owner    int32   // the member at which it is active
	next     int32   // the member that warms it up
	standbys []int32 // members
	states   []state // by process
	loose    bool    // no process has anything of it, so a move costs nothing
	small    bool    // any process can restore it within the acceptable lag
}

// state is what a process has of a task.
type state struct {
	process int32
	holder  int32 // the member that holds the task in some role
	offset  int64 // how far the state reaches
	ready   bool  // see Member.ready
}

// The offsets of state that has no report.
const (
	offsetOfActive  = math.MaxInt64
	offsetOfStandby = math.MaxInt64 - 1 // a new leader has no reports, and a standby is usually up to date
)

func newGroup(subtopologies []Subtopology, members []Member, cfg *Config) *group {
	g := &group{cfg: cfg, members: members, subs: slices.Clone(subtopologies), subByID: map[string]int32{}}
	slices.SortFunc(g.subs, func(a, b Subtopology) int { return strings.Compare(a.ID, b.ID) })
	var total int32
	for i, s := range g.subs {
		g.subByID[s.ID], g.first = int32(i), append(g.first, total)
		total += s.Tasks
	}
	g.tasks = make([]task, 0, total)
	for i, s := range g.subs {
		for range s.Tasks {
			g.tasks = append(g.tasks, task{sub: int32(i), owner: none, next: none})
		}
	}
	processes := map[string]int32{}
	for m := range members {
		p, ok := processes[members[m].Process]
		if !ok {
			p = int32(len(g.threads))
			processes[members[m].Process], g.threads = p, append(g.threads, nil)
		}
		g.process, g.threads[p] = append(g.process, p), append(g.threads[p], int32(m))
	}
	for _, end := range cfg.Ends {
		if t := g.find(end.Task); t != nil {
			t.small = end.known() && end.Sum <= cfg.AcceptableLag
		}
	}
	for _, threads := range g.threads {
		for _, m := range threads {
			g.readState(m)
		}
	}
	g.readTargets()
	return g
}

func (g *group) id(i int32) ID {
	sub := g.tasks[i].sub
	return ID{g.subs[sub].ID, i - g.first[sub]}
}

// find returns nil if there is no such task.
func (g *group) find(id ID) *task {
	sub, ok := g.subByID[id.Subtopology]
	if !ok || id.Partition < 0 || id.Partition >= g.subs[sub].Tasks {
		return nil
	}
	return &g.tasks[g.first[sub]+id.Partition]
}

// readState notes what a member holds and reports. The members of one process must be read in a row.
func (g *group) readState(index int32) {
	m, process := &g.members[index], g.process[index]
	note := func(t *task, id ID, offset int64) *state {
		if n := len(t.states); n == 0 || t.states[n-1].process != process {
			t.states = append(t.states, state{process: process, holder: none})
		}
		s := &t.states[len(t.states)-1]
		s.offset, s.ready = max(s.offset, offset), s.ready || offset == offsetOfActive || m.ready(id, g.cfg)
		return s
	}
	for _, o := range m.Progress.Offsets {
		if t := g.find(o.Task); t != nil && g.subs[t.sub].Stateful && o.known() && o.Sum > 0 {
			note(t, o.Task, o.Sum)
		}
	}
	for _, role := range AllRoles {
		for _, id := range m.Held[role] {
			t := g.find(id)
			if t == nil || role != Active && !g.subs[t.sub].Stateful {
				continue
			}
			offset, reported := m.Progress.Offsets.Of(id)
			switch {
			case role == Active:
				offset = offsetOfActive
			case role == Standby && !reported:
				offset = offsetOfStandby
			}
			if s := note(t, id, offset); s.holder == none || role == Active {
				s.holder = index
			}
		}
	}
}

// readTargets starts from the previous targets. A task that is in none stays with the member at which it is still active.
func (g *group) readTargets() {
	for m := range g.members {
		for _, role := range AllRoles {
			for _, id := range g.members[m].Target[role] {
				switch t := g.find(id); {
				case t == nil:
				case role == Active:
					t.owner = int32(m)
					t.loose = len(t.states) == 0
				case !g.subs[t.sub].Stateful:
				case role == Standby:
					t.standbys = append(t.standbys, int32(m))
				default:
					t.next = int32(m)
				}
			}
		}
	}
	for i := range g.tasks {
		if t := &g.tasks[i]; t.owner == none {
			if best := t.mostCaughtUp(); best != nil && best.offset == offsetOfActive {
				t.owner = best.holder
			}
		}
	}
}

// claimant returns the member that will have the task when its warm-up is done.
func (t *task) claimant() int32 {
	if t.next != none {
		return t.next
	}
	return t.owner
}

// stateIn returns nil if the process has nothing of the task.
func (t *task) stateIn(process int32) *state {
	if i, ok := slices.BinarySearchFunc(t.states, process, func(s state, p int32) int { return int(s.process - p) }); ok {
		return &t.states[i]
	}
	return nil
}

// mostCaughtUp returns nil if no process has anything of the task.
func (t *task) mostCaughtUp() (best *state) {
	for i := range t.states {
		if s := &t.states[i]; best == nil || s.ahead(best) {
			best = s
		}
	}
	return best
}

func (s *state) ahead(other *state) bool {
	if s.offset != other.offset {
		return s.offset > other.offset
	}
	return s.holder != none && other.holder == none
}
