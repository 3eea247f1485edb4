package tasks

import (
	"cmp"
	"iter"
	"slices"
)

// board has the stateful or the stateless tasks with their claimants, and evens them out. It does not change the group.
type board struct {
	g        *group
	stateful bool
	claim    []int32 // the member of each task
	scale    *scale
	focused  int32 // the sub-topology that the scale counts

	lots       map[place]*lot
	bySub      [][]*lot
	byMember   [][]*lot
	inProcess  map[place]int32   // the number of tasks, by process instead of member
	candidates map[offer][]int32 // tasks of which a process has state, the best last
}

type place struct{ sub, member int32 }

// lot has a member's tasks of one sub-topology.
type lot struct {
	place
	count  int32
	tasks  []int32 // the cheapest to move last; may include tasks that have left
	listed bool    // in byMember
}

// offer stands for the moves from a lot to a process.
type offer struct {
	place
	process int32
}

type move struct{ task, from, to int32 }

// newBoard counts base, which may be nil, as tasks that the members have besides.
func newBoard(g *group, stateful bool, base []int32) *board {
	b := &board{
		g: g, stateful: stateful, claim: make([]int32, len(g.tasks)), focused: none, lots: map[place]*lot{}, inProcess: map[place]int32{},
		bySub: make([][]*lot, len(g.subs)), byMember: make([][]*lot, len(g.members)),
	}
	totals := make([]int32, len(g.members))
	copy(totals, base)
	for i := range g.tasks {
		t := &g.tasks[i]
		b.claim[i] = none
		if g.subs[t.sub].Stateful == stateful && t.owner != none {
			b.claim[i] = t.claimant()
			b.addToLot(int32(i))
			totals[b.claim[i]]++
		}
	}
	b.scale = newScale(g, totals)
	return b
}

func (b *board) subtopologies() iter.Seq[int32] {
	return func(yield func(int32) bool) {
		for i, s := range b.g.subs {
			if s.Stateful == b.stateful && !yield(int32(i)) {
				return
			}
		}
	}
}

func (b *board) unclaimed(sub int32) (list []int32) {
	for p := range b.g.subs[sub].Tasks {
		if i := b.g.first[sub] + p; b.claim[i] == none {
			list = append(list, i)
		}
	}
	return list
}

func (b *board) count(sub, member int32) int32 {
	if l := b.lots[place{sub, member}]; l != nil {
		return l.count
	}
	return 0
}

func (b *board) addToLot(i int32) {
	at := place{b.g.tasks[i].sub, b.claim[i]}
	l := b.lots[at]
	if l == nil {
		l = &lot{place: at}
		b.lots[at], b.bySub[at.sub] = l, append(b.bySub[at.sub], l)
	}
	if !l.listed {
		l.listed, b.byMember[at.member] = true, append(b.byMember[at.member], l)
	}
	l.count++
	l.tasks = append(l.tasks, i)
	b.inProcess[place{at.sub, b.g.process[at.member]}]++
}

// put gives a task to a member.
func (b *board) put(i, to int32) {
	sub := b.g.tasks[i].sub
	var counted int32
	if sub == b.focused {
		counted = 1
	}
	if from := b.claim[i]; from != none {
		b.lots[place{sub, from}].count--
		b.inProcess[place{sub, b.g.process[from]}]--
		b.scale.add(from, -counted, -1)
	}
	b.claim[i] = to
	b.addToLot(i)
	b.scale.add(to, counted, 1)
}

// focus lets the scale count a sub-topology, or none.
func (b *board) focus(sub int32) {
	if sub == b.focused {
		return
	}
	weigh := func(sub, sign int32) {
		if sub != none {
			for _, l := range b.bySub[sub] {
				b.scale.add(l.member, sign*l.count, 0)
			}
		}
	}
	weigh(b.focused, -1)
	weigh(sub, 1)
	b.focused = sub
}

// evens reports whether the move of a task makes the spread more even: that of its sub-topology, or else without harm to it that of all tasks.
func (b *board) evens(sub, from, to int32) bool {
	gap := b.count(sub, from) - b.count(sub, to)
	return gap > 1 || gap == 1 && b.evensTotals(from, to)
}

// evensTotals reports whether a move evens the members' totals, or else without harm to them those of the processes.
func (b *board) evensTotals(from, to int32) bool {
	s := b.scale
	gap := s.total[from] - s.total[to]
	return gap > 1 || gap == 1 && s.compareShares(s.processTotal, b.g.process[from], -1, b.g.process[to], 1) > 0
}

// even evens each sub-topology out, then the totals, and returns the moves in their order.
func (b *board) even() (moves []move) {
	apply := func(i, to int32) {
		moves = append(moves, move{i, b.claim[i], to})
		b.put(i, to)
	}
	for sub := range b.subtopologies() {
		if b.isEven(sub) {
			continue
		}
		for b.focus(sub); ; {
			from, to := b.scale.heaviest(), b.scale.lightest()
			if b.scale.count[from]-b.scale.count[to] < 2 {
				break
			}
			i, _ := b.cheapest(b.lots[place{sub, from}], to)
			apply(i, to)
		}
	}
	for b.focus(none); ; {
		from, to := b.scale.heaviest(), b.scale.lightest()
		if !b.evensTotals(from, to) {
			return moves
		}
		i := b.spare(from, to)
		if i == none { // they differ by a task of the other board
			return moves
		}
		apply(i, to)
	}
}

func (b *board) isEven(sub int32) bool {
	var least, most int32
	if len(b.bySub[sub]) == len(b.g.members) {
		least = b.g.subs[sub].Tasks
	}
	for _, l := range b.bySub[sub] {
		least, most = min(least, l.count), max(most, l.count)
	}
	return most-least < 2
}

// spare returns a task of a sub-topology of which one member has more than the other; none if there is no such task. Of equally cheap ones
// it takes the one whose sub-topology is the most uneven between the two processes.
func (b *board) spare(from, to int32) int32 {
	const enough = 32 // lots to choose from; more would make the time quadratic
	best := int32(none)
	bestCost := cost(0)
	bestGap := int64(0)
	seen := 0
	p, q := b.g.process[from], b.g.process[to]
	for n := len(b.byMember[from]) - 1; n >= 0 && seen < enough; n-- {
		l := b.byMember[from][n]
		if l.count == 0 {
			l.listed, b.byMember[from] = false, slices.Delete(b.byMember[from], n, n+1)
			continue
		}
		if l.count <= b.count(l.sub, to) {
			continue
		}
		seen++
		i, c := b.cheapest(l, to)
		gap := int64(b.inProcess[place{l.sub, p}])*int64(len(b.g.threads[q])) - int64(b.inProcess[place{l.sub, q}])*int64(len(b.g.threads[p]))
		if best == none || c < bestCost || c == bestCost && gap > bestGap {
			best = i
			bestCost = c
			bestGap = gap
		}
	}
	return best
}

// cost orders the moves of tasks.
type cost int8

const (
	costNothing   cost = iota // the task runs nowhere, or at the receiver
	costHandover              // it pauses briefly
	costCatchUp               // the receiver has part of its state
	costRestore               // the receiver has none
	costAbandoned             // and another member's warm-up is in vain
)

// cost is the cost of a move to a process with this state, which may be nil.
func (t *task) cost(s *state) cost {
	switch {
	case t.loose, s != nil && s.offset == offsetOfActive:
		return costNothing
	case t.next != none:
		return costAbandoned
	case t.small, s != nil && s.ready:
		return costHandover
	case s != nil:
		return costCatchUp
	}
	return costRestore
}

// cheapest returns the task of a lot that is best moved to a member. The lot is not empty.
func (b *board) cheapest(l *lot, to int32) (int32, cost) {
	if b.candidates == nil {
		b.sortByCost()
	}
	present := func(list []int32) []int32 {
		for len(list) > 0 && b.claim[list[len(list)-1]] != l.member {
			list = list[:len(list)-1]
		}
		return list
	}
	process := b.g.process[to]
	last := func(list []int32) (int32, cost) {
		t := &b.g.tasks[list[len(list)-1]]
		return list[len(list)-1], t.cost(t.stateIn(process))
	}
	l.tasks = present(l.tasks)
	i, c := last(l.tasks)
	key := offer{l.place, process}
	if list := b.candidates[key]; len(list) > 0 {
		list = present(list)
		b.candidates[key] = list
		if len(list) > 0 {
			if j, d := last(list); d <= c {
				return j, d
			}
		}
	}
	return i, c
}

// sortByCost prepares cheapest, which a board that is even never calls.
func (b *board) sortByCost() {
	type entry struct {
		task int32
		*state
	}
	var entries []entry
	all := b.g.tasks
	for sub := range b.subtopologies() {
		for _, l := range b.bySub[sub] {
			slices.SortStableFunc(l.tasks, func(i, j int32) int { return cmp.Compare(all[j].cost(nil), all[i].cost(nil)) })
			for _, i := range l.tasks {
				for n := range all[i].states {
					if s := &all[i].states[n]; s.process != b.g.process[l.member] {
						entries = append(entries, entry{i, s})
					}
				}
			}
		}
	}
	slices.SortFunc(entries, func(x, y entry) int {
		return cmp.Or(cmp.Compare(all[y.task].cost(y.state), all[x.task].cost(x.state)), cmp.Compare(x.offset, y.offset), cmp.Compare(x.task, y.task))
	})
	b.candidates = make(map[offer][]int32, len(entries))
	for _, e := range entries {
		key := offer{place{all[e.task].sub, b.claim[e.task]}, e.process}
		b.candidates[key] = append(b.candidates[key], e.task)
	}
}
