package lane

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Wholes are the whole partitions of one topic, or the whole columns of joined topics.
type Wholes struct {
	Owners  []keyrange.Worker // of each partition; 0: none
	Members []keyrange.Worker // the candidates, each once; ties go to the earlier one
	Load    int               // of each partition; at least 1
}

// AssignWholes gives whole partitions their owners, and moves few. Since any topic may be the only busy one, the members' numbers of each differ by
// one at most. Within that it evens out the loads, and leaves no member without a load if any assignment can. loads has the members' other
// work, and gets these partitions added. The result is a fixed point.
func AssignWholes(topics []Wholes, loads map[keyrange.Worker]int) {
	s := make(spreader, len(topics))
	for i, t := range topics {
		s[i] = spread{Wholes: t, loads: loads, held: make(map[keyrange.Worker][]int, len(t.Members)+1)}
		s[i].keepOwners()
	}
	for i := range s {
		s[i].deal()
	}
	for moved := true; moved; {
		moved = false
		for i := range s {
			moved = s[i].level() || moved
		}
		moved = moved || s.employAll()
	}
}

type spreader []spread

type spread struct {
	Wholes
	loads map[keyrange.Worker]int
	held  map[keyrange.Worker][]int // indexes of Owners, for each member and for 0
}

func (t *spread) keepOwners() {
	for _, w := range t.Members {
		t.held[w] = nil
	}
	for i, w := range slices.Backward(t.Owners) {
		if _, member := t.held[w]; !member {
			w = 0
		}
		t.give(i, w)
	}
}

func (t *spread) give(i int, to keyrange.Worker) {
	t.Owners[i] = to
	t.held[to] = append(t.held[to], i)
	t.loads[to] += t.Load
}

func (t *spread) move(from, to keyrange.Worker) {
	last := len(t.held[from]) - 1
	t.give(t.held[from][last], to)
	t.held[from] = t.held[from][:last]
	t.loads[from] -= t.Load
}

func (t *spread) compare(a, b keyrange.Worker) int {
	return cmp.Or(cmp.Compare(len(t.held[a]), len(t.held[b])), cmp.Compare(t.loads[a], t.loads[b]))
}

func (t *spread) deal() {
	for len(t.held[0]) > 0 && len(t.Members) > 0 {
		t.move(0, slices.MinFunc(t.Members, t.compare))
	}
}

// level moves partitions while that narrows the gap in this topic, or keeps it and narrows the gap of the loads.
func (t *spread) level() (moved bool) {
	for len(t.Members) > 1 {
		from, to := slices.MaxFunc(t.Members, t.compare), slices.MinFunc(t.Members, t.compare)
		if gap := len(t.held[from]) - len(t.held[to]); gap == 0 || gap == 1 && t.loads[from]-t.loads[to] <= t.Load {
			break
		}
		t.move(from, to)
		moved = true
	}
	return moved
}

// employAll looks for an augmenting path from each idle member. Only differing subscriptions leave any after level.
func (s spreader) employAll() (moved bool) {
	tried := make(map[keyrange.Worker]bool)
	for i := range s {
		for _, w := range s[i].Members {
			if s[i].loads[w] == 0 && s.employ(w, tried) {
				moved = true
			}
		}
	}
	return moved
}

// employ gives a member a partition of a further topic, from an owner that has other work or can get some.
func (s spreader) employ(w keyrange.Worker, tried map[keyrange.Worker]bool) bool {
	if tried[w] {
		return false
	}
	tried[w] = true
	for i := range s {
		t := &s[i]
		if held, member := t.held[w]; !member || len(held) > 0 {
			continue
		}
		for _, owner := range t.Owners {
			if t.loads[owner] > t.Load || s.employ(owner, tried) {
				t.move(owner, w)
				return true
			}
		}
	}
	return false
}
