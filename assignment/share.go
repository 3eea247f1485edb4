package assignment

import (
	"cmp"
	"slices"
)

// claim is a worker's target load in one class.
type claim struct {
	worker int32
	load   uint64
}

// shares divides the loads of the classes fairly: in proportion to weight among workers with equal subscriptions, and otherwise so
// that a worker in more classes takes less of each. of[i] are the workers of class i, load[i] is its load.
func (f *problem) shares(of [][]int32, load []uint64) [][]claim {
	claims := make([][]claim, len(of))
	total := make([]uint64, len(f.in.Workers))
	used := 0
	for i, workers := range of {
		claims[i] = make([]claim, len(workers))
		for j, w := range workers {
			claims[i][j].worker = w
		}
		used += min(1, len(workers))
	}
	// Classes with the fewest workers come first, as they have the least choice. Each round brings overlapping classes closer to the
	// fairest division; a few rounds are enough.
	order := make([]int, len(of))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(len(of[a]), len(of[b])) })
	rounds := 4
	if used == 1 {
		rounds = 1
	}
	for range rounds {
		for _, i := range order {
			f.waterFill(claims[i], load[i], total)
		}
	}
	return claims
}

// waterFill divides a load by water-filling: the workers end at one level (load / weight), except those already above it. total is each
// worker's load over all classes.
func (f *problem) waterFill(to []claim, load uint64, total []uint64) {
	var level, weights uint64 // a level of level/weights
	for i := range to {
		total[to[i].worker] -= to[i].load
		to[i].load = 1 // takes part
		level += total[to[i].worker]
		weights += f.weight(to[i].worker)
	}
	level += load
	for again := true; again; {
		again = false
		for i := range to {
			w := to[i].worker
			if to[i].load == 1 && total[w] > mulDiv(f.weight(w), level, weights) {
				to[i].load = 0
				level -= total[w]
				weights -= f.weight(w)
				again = true
			}
		}
	}
	for i := range to {
		if w := to[i].worker; to[i].load == 1 {
			to[i].load = mulDiv(f.weight(w), level, weights) - total[w]
			total[w] += to[i].load
		}
	}
}

// ceiling returns the cap on a partition's load. A heavier partition would need more owners than most allows, and the workers beyond
// that limit would get nothing.
func ceiling(loads []uint64, workers, most int) uint64 {
	sorted := slices.Clone(loads)
	slices.SortFunc(sorted, func(a, b uint64) int { return cmp.Compare(b, a) })
	var rest uint64
	for _, load := range sorted {
		rest += load
	}
	ceiling := uint64(huge)
	for k := 0; k < len(sorted) && rest > 0 && workers > k*most; k++ {
		// k partitions are at the ceiling, and have most workers each; the others go among the rest of the workers.
		ceiling = mulDiv(rest, uint64(most), uint64(workers-k*most))
		if sorted[k] <= ceiling {
			return ceiling
		}
		rest -= sorted[k]
	}
	return ceiling
}
