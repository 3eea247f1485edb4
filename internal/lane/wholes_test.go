package lane

import (
	"fmt"
	"math/bits"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/keyrange"
)

// mostAtWork tries all assignments. A set of members is a bit mask.
func mostAtWork(topics []Wholes, busy uint) (most int) {
	sets := map[uint]bool{busy: true}
	for _, t := range topics {
		for range t.Owners {
			next := make(map[uint]bool)
			for set := range sets {
				for _, w := range t.Members {
					next[set|1<<w] = true
				}
			}
			sets = next
		}
	}
	for set := range sets {
		most = max(most, bits.OnesCount(set))
	}
	return most
}

func TestAssignWholesEmploysAsManyMembersAsAnyAssignor(t *testing.T) {
	worker := rapid.SampledFrom([]keyrange.Worker{1, 2, 3, 4, 5, 6})
	rapid.Check(t, func(t *rapid.T) {
		topics := make([]Wholes, rapid.IntRange(1, 5).Draw(t, "topics"))
		for i := range topics {
			topics[i] = Wholes{
				Owners:  rapid.SliceOfN(worker, 1, 4).Draw(t, "owners"),
				Members: rapid.SliceOfNDistinct(worker, 1, 4, rapid.ID).Draw(t, "members"),
				Load:    rapid.IntRange(1, 3).Draw(t, "load"),
			}
		}
		busy := worker.Draw(t, "busy")
		AssignWholes(topics, map[keyrange.Worker]int{busy: 1})
		atWork := map[keyrange.Worker]bool{busy: true}
		for _, topic := range topics {
			require.Subset(t, topic.Members, topic.Owners)
			counts := make([]int, len(topic.Members))
			for _, w := range topic.Owners {
				counts[slices.Index(topic.Members, w)]++
				atWork[w] = true
			}
			require.LessOrEqual(t, slices.Max(counts)-slices.Min(counts), 1)
		}
		require.Len(t, atWork, mostAtWork(topics, 1<<busy))
		before := fmt.Sprint(topics)
		AssignWholes(topics, map[keyrange.Worker]int{busy: 1})
		require.Equal(t, before, fmt.Sprint(topics), "a fixed point")
	})
}

func TestAssignWholesMovesAChainOfPartitionsForAnIdleMember(t *testing.T) {
	type workers = []keyrange.Worker
	topics := []Wholes{{workers{2}, workers{1, 2}, 1}, {workers{3}, workers{2, 3}, 1}, {workers{3}, workers{3}, 1}}
	AssignWholes(topics, make(map[keyrange.Worker]int))
	require.Equal(t, workers{1, 2, 3}, slices.Concat(topics[0].Owners, topics[1].Owners, topics[2].Owners))
}
