package assignment

import (
	"cmp"
	"slices"
)

// Range assigns whole partitions like Kafka's range assignor: per topic, each subscriber in name order gets a run of partitions, and
// the first ones get one more if there is a remainder. Topics with the same subscribers are thus co-located. It ignores loads,
// weights, Now, Whole, Shared, Take and MaxOwners.
func Range(in *Input) Output {
	f := newProblem(in)
	for i := range f.classes {
		c := &f.classes[i]
		workers := slices.Clone(c.workers)
		slices.SortStableFunc(workers, func(a, b int32) int { return cmp.Compare(in.Workers[a].Name, in.Workers[b].Name) })
		byTopic := make([][]int32, len(in.Topics))
		for _, p := range c.partitions {
			topic := in.Partitions[p].Topic
			byTopic[topic] = append(byTopic[topic], p)
		}
		for _, partitions := range byTopic {
			each, rest := len(partitions)/len(workers), len(partitions)%len(workers)
			next := 0
			for j, w := range workers {
				n := each
				if j < rest {
					n++
				}
				for _, p := range partitions[next : next+n] {
					f.whole(p, w)
				}
				next += n
			}
		}
	}
	return Output{Partitions: f.out}
}
