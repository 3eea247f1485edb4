package tasks

import "cmp"

// scale finds the members with the least and the most tasks, in logarithmic time. It compares the members' tasks of the sub-topology in
// focus, then all their tasks, and then the same two numbers of their processes, for each thread.
type scale struct {
	g                          *group
	count, total               []int32 // of each member
	processCount, processTotal []int32
	barred                     []bool  // processes that lightest passes over
	seat                       []int32 // a member's index among the threads of its process
	light, heavy               ranking
}

// ranking has a bracket of the threads of each process, and one of the processes. A change of a process's load thus costs one update.
type ranking struct {
	threads   []bracket
	processes bracket
}

// newScale keeps totals.
func newScale(g *group, totals []int32) *scale {
	processes := len(g.threads)
	s := &scale{
		g: g, count: make([]int32, len(totals)), total: totals, seat: make([]int32, len(totals)),
		processCount: make([]int32, processes), processTotal: make([]int32, processes), barred: make([]bool, processes),
	}
	for p, threads := range g.threads {
		for i, m := range threads {
			s.seat[m] = int32(i)
			s.processTotal[p] += totals[m]
		}
	}
	s.rank(&s.light, 1)
	s.rank(&s.heavy, -1)
	return s
}

// rank builds a ranking for gaining a task (change 1) or losing one (-1).
func (s *scale) rank(r *ranking, change int) {
	members := func(a, b int32) int {
		return change * cmp.Or(int(s.count[a]-s.count[b]), int(s.total[a]-s.total[b]))
	}
	for _, threads := range s.g.threads {
		r.threads = append(r.threads, newBracket(len(threads), func(i, j int32) int { return members(threads[i], threads[j]) }))
	}
	r.processes = newBracket(len(s.g.threads), func(p, q int32) int {
		if s.barred[p] != s.barred[q] {
			if s.barred[p] {
				return 1
			}
			return -1
		}
		if c := members(s.first(r, p), s.first(r, q)); c != 0 {
			return c
		}
		return change * cmp.Or(s.compareShares(s.processCount, p, change, q, change), s.compareShares(s.processTotal, p, change, q, change))
	})
}

// compareShares compares the tasks per thread of two processes, each halfway through a change by one task.
func (s *scale) compareShares(load []int32, p int32, pChange int, q int32, qChange int) int {
	share := func(p int32, change int, other int32) int64 {
		return (2*int64(load[p]) + int64(change)) * int64(len(s.g.threads[other]))
	}
	return cmp.Compare(share(p, pChange, q), share(q, qChange, p))
}

func (s *scale) first(r *ranking, process int32) int32 {
	return s.g.threads[process][r.threads[process].winner()]
}

func (s *scale) lightest() int32 { return s.first(&s.light, s.light.processes.winner()) }

func (s *scale) heaviest() int32 { return s.first(&s.heavy, s.heavy.processes.winner()) }

func (s *scale) lightestOf(process int32) int32 { return s.first(&s.light, process) }

// add changes a member's tasks in the sub-topology in focus, and in all.
func (s *scale) add(m, count, total int32) {
	p := s.g.process[m]
	s.count[m] += count
	s.total[m] += total
	s.processCount[p] += count
	s.processTotal[p] += total
	for _, r := range [...]*ranking{&s.light, &s.heavy} {
		r.threads[p].replay(s.seat[m])
		r.processes.replay(p)
	}
}

// bar ranks a process behind all others in lightest, or ends that.
func (s *scale) bar(process int32, barred bool) {
	s.barred[process] = barred
	s.light.processes.replay(process)
}

// bracket is a tournament tree of the entrants 0 to n-1. The least wins, and of equals the lower number.
type bracket struct {
	winners []int32 // the root at 1, the entrants from n on
	compare func(a, b int32) int
}

func newBracket(n int, compare func(a, b int32) int) bracket {
	b := bracket{make([]int32, 2*n), compare}
	for i := range n {
		b.winners[n+i] = int32(i)
	}
	for node := n - 1; node > 0; node-- {
		b.play(node)
	}
	return b
}

func (b *bracket) winner() int32 { return b.winners[1] }

func (b *bracket) play(node int) {
	x, y := b.winners[2*node], b.winners[2*node+1]
	if c := b.compare(x, y); c > 0 || c == 0 && y < x {
		x = y
	}
	b.winners[node] = x
}

// replay follows a change of an entrant.
func (b *bracket) replay(entrant int32) {
	for node := (len(b.winners)/2 + int(entrant)) / 2; node > 0; node /= 2 {
		b.play(node)
	}
}
