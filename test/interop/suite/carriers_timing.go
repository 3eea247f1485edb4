package suite

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

// timing is how long a group took for all flights.
type timing struct {
	elapsed time.Duration // from the beginning of the first record to the end of the last
	cost    time.Duration // the mean time in the handler, in the partition that was done last
	pause   time.Duration // the longest between two records of the busiest carrier
}

// timingOf is zero without calls.
func timingOf(calls []oracle.HandlerCall, busiest string) timing {
	if len(calls) == 0 {
		return timing{}
	}
	last := slices.MaxFunc(calls, func(a, b oracle.HandlerCall) int { return cmp.Compare(a.Ended, b.Ended) })
	first := slices.MinFunc(calls, func(a, b oracle.HandlerCall) int { return cmp.Compare(a.Begun, b.Begun) })
	return timing{elapsed: time.Duration(last.Ended - first.Begun), cost: meanCost(calls, last.Partition), pause: longestPause(calls, busiest)}
}

// speedUp is how many times as fast as base the group is, had a record cost both the same. The handler sleeps, and the machine
// wakes it late by an amount that changes from one minute to the next. Time outside the handler counts in full.
func (t timing) speedUp(base timing) float64 {
	return base.elapsed.Seconds() / base.cost.Seconds() * t.cost.Seconds() / t.elapsed.Seconds()
}

func (t timing) withoutPause() timing { return timing{elapsed: t.elapsed - t.pause, cost: t.cost} }

// meanCost is the mean time of a partition's calls, without those that a kill has cut short.
func meanCost(calls []oracle.HandlerCall, partition int32) time.Duration {
	var sum, n int64
	for i := range calls {
		if h := &calls[i]; h.Done && h.Partition == partition {
			sum += h.Ended - h.Begun
			n++
		}
	}
	return time.Duration(sum / max(n, 1))
}

// longestPause is the longest time between the beginnings of two records of a key.
func longestPause(calls []oracle.HandlerCall, key string) (longest time.Duration) {
	var begun []int64
	for i := range calls {
		if h := &calls[i]; *h.Key == key {
			begun = append(begun, h.Begun)
		}
	}
	slices.Sort(begun)
	for i := 1; i < len(begun); i++ {
		longest = max(longest, time.Duration(begun[i]-begun[i-1]))
	}
	return longest
}

// lastKeys says which keys were done last, and when.
func lastKeys(calls []oracle.HandlerCall, n int) string {
	first, ends := int64(math.MaxInt64), map[string]int64{}
	for i := range calls {
		h := &calls[i]
		first, ends[*h.Key] = min(first, h.Begun), max(ends[*h.Key], h.Ended)
	}
	keys := slices.SortedFunc(maps.Keys(ends), func(a, b string) int { return cmp.Compare(ends[b], ends[a]) })
	var out []string
	for _, k := range keys[:min(n, len(keys))] {
		out = append(out, fmt.Sprintf("%s at %.1f s", k, time.Duration(ends[k]-first).Seconds()))
	}
	return strings.Join(out, ", ")
}
