package tasks

// AssignorName is the assignor's name in group configs and descriptions.
const AssignorName = "sticky"

// Subtopology has the tasks 0 to Tasks-1.
type Subtopology struct {
	ID       string
	Tasks    int32
	Stateful bool // it has a changelog
}

// Member is a stream thread. Its sets may name tasks that no longer exist.
type Member struct {
	Process string
	Target  Roles // its previous target
	// Held is what it is assigned now, with the tasks that it has yet to revoke.
	Held     Roles
	Progress Progress
	// Away marks a static member that has left and may return. It keeps its share, but its warm-ups do not end until then.
	Away bool
}

// Config has the group's configs, and what the coordinator knows of the changelogs.
type Config struct {
	Standbys      int   // num.standby.replicas
	Warmups       int   // num.warmup.replicas, for the whole group; 0: tasks move at once
	AcceptableLag int64 // acceptable.recovery.lag, in records
	// Ends has recent sums of the log end offsets of tasks' changelogs, if any. A task with few records needs no warm-up.
	Ends Offsets
}

// Assign returns the target of each member. The order of the members breaks ties, so it should be stable.
//
// Every task is active at one member, and no process has a task twice. Once no warm-up is left, the members' numbers of active tasks differ
// by at most one: in each sub-topology, in stateful tasks, and in all. Within that, processes get stateful tasks in proportion to their
// threads. Targets that are that even stay as they are.
//
// A stateful task moves to another process when that is within the acceptable lag. Until then it stays active at its owner and is a warm-up
// at the next one, or waits for its turn. A task without an owner goes at once to the process that has most of its state.
//
// A stateful task has min(Standbys, processes-1) standbys, of which its warm-up may stand in for one.
func Assign(subtopologies []Subtopology, members []Member, cfg Config) []Roles {
	if len(members) == 0 {
		return []Roles{}
	}
	g := newGroup(subtopologies, members, &cfg)
	g.adoptOrphans()
	g.resumeWarmups()
	totals := g.spreadStateful()
	g.spreadStateless(totals)
	g.placeStandbys()
	return g.targets()
}

// adoptOrphans gives each stateful task without an owner to the process that has most of its state, or else to the member with least.
func (g *group) adoptOrphans() {
	b := newBoard(g, true, nil)
	for sub := range b.subtopologies() {
		orphans := b.unclaimed(sub)
		if len(orphans) == 0 {
			continue
		}
		b.focus(sub)
		for _, i := range orphans {
			t := &g.tasks[i]
			if best := t.mostCaughtUp(); best != nil {
				t.owner = best.holder
				if t.owner == none {
					t.owner = b.scale.lightestOf(best.process)
				}
				b.put(i, t.owner)
			}
		}
		for _, i := range orphans {
			if t := &g.tasks[i]; t.owner == none {
				t.owner, t.loose = b.scale.lightest(), true
				b.put(i, t.owner)
			}
		}
	}
}

// resumeWarmups ends the warm-ups that are done, and keeps the others as far as the limit allows.
func (g *group) resumeWarmups() {
	for i := range g.tasks {
		if t := &g.tasks[i]; t.next != none {
			next := t.next
			t.next = none
			g.move(t, next)
		}
	}
}

// move hands a task to a member, at once or by a warm-up. It returns false if the task has to wait for its turn.
func (g *group) move(t *task, to int32) bool {
	switch {
	case g.movesAtOnce(t, to):
		if t.next != none {
			g.warmups--
		}
		t.owner, t.next = to, none
	case t.next != none:
		t.next = to
	case g.warmups < g.cfg.Warmups:
		g.warmups++
		t.next = to
	default:
		return false
	}
	return true
}

func (g *group) movesAtOnce(t *task, to int32) bool {
	process := g.process[to]
	if t.loose || g.cfg.Warmups <= 0 || process == g.process[t.owner] {
		return true
	}
	s := t.stateIn(process)
	return !g.members[to].Away && (t.small || s != nil && s.ready)
}

// spreadStateful makes the moves towards an even spread that are possible now. It returns each member's number of tasks after all moves.
//
// A move is made only if it evens the spread by itself, with every warm-up counted as done. Therefore no sequence of calls can go in a circle.
func (g *group) spreadStateful() (totals []int32) {
	// Moves that overtake a waiting one change the plan. A few rounds find those that follow from that; any others are left to the next call.
	const rounds = 4
	for range rounds {
		plan := newBoard(g, true, nil)
		moves := plan.even()
		totals = plan.scale.total
		if len(moves) == 0 {
			break
		}
		now := newBoard(g, true, nil)
		waiting, overtaken := false, false
		for _, mv := range moves {
			t := &g.tasks[mv.task]
			if now.claim[mv.task] != mv.from || !now.evens(t.sub, mv.from, mv.to) || !g.move(t, mv.to) {
				waiting = true
				continue
			}
			now.put(mv.task, mv.to)
			overtaken = waiting
		}
		if !overtaken {
			break
		}
	}
	return totals
}

// spreadStateless evens the stateless tasks out, on top of the stateful ones that the members will have in the end.
func (g *group) spreadStateless(totals []int32) {
	b := newBoard(g, false, totals)
	for sub := range b.subtopologies() {
		for _, i := range b.unclaimed(sub) {
			b.focus(sub)
			g.tasks[i].loose = true
			b.put(i, b.scale.lightest())
		}
	}
	b.even()
	for i := range g.tasks {
		if t := &g.tasks[i]; !g.subs[t.sub].Stateful {
			t.owner = b.claim[i]
		}
	}
}

func (g *group) targets() []Roles {
	targets := make([]Roles, len(g.members))
	for i := range g.tasks {
		t := &g.tasks[i]
		id := g.id(int32(i))
		targets[t.owner][Active] = append(targets[t.owner][Active], id)
		if t.next != none {
			targets[t.next][Warmup] = append(targets[t.next][Warmup], id)
		}
		for _, m := range t.standbys {
			targets[m][Standby] = append(targets[m][Standby], id)
		}
	}
	return targets
}
