package assignment

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// class is a set of topics with identical subscribers. Their partitions are divided as one line.
type class struct {
	workers    []int32 // indexes of Input.Workers, ascending; not empty
	partitions []int32 // indexes of Input.Partitions, ascending; not empty
}

// problem is a validated, indexed Input: it refers to no unknown worker or topic.
type problem struct {
	in      *Input
	number  map[keyrange.Worker]int32 // the index of each worker; of duplicates only the first counts
	classes []class
	out     [][]Piece
}

func newProblem(in *Input) *problem {
	f := &problem{in: in, number: make(map[keyrange.Worker]int32, len(in.Workers)), out: make([][]Piece, len(in.Partitions))}
	for i := range in.Workers {
		w := in.Workers[i].Worker
		if _, twice := f.number[w]; !twice && w != 0 {
			f.number[w] = int32(i)
		}
	}
	f.classify()
	return f
}

// classify finds the classes, in the order of their first partitions.
func (f *problem) classify() {
	of := f.subscribers()
	// Topics with the same subscribers get the same class. Lists are compared in full only if their hashes are equal.
	const none = -1
	classOf := make([]int32, len(f.in.Topics))
	for i := range classOf {
		classOf[i] = none
	}
	bySum := make(map[uint64][]int32) // of classes; looked up only
	for i := range f.in.Partitions {
		topic := f.in.Partitions[i].Topic
		if topic < 0 || topic >= len(of) || len(of[topic]) == 0 {
			f.out[i] = []Piece{{Range: keyrange.Whole()}}
			continue
		}
		if classOf[topic] == none {
			sum := uint64(14695981039346656037)
			for _, w := range of[topic] {
				sum = (sum ^ uint64(w)) * 1099511628211
			}
			for _, c := range bySum[sum] {
				if slices.Equal(f.classes[c].workers, of[topic]) {
					classOf[topic] = c
				}
			}
			if classOf[topic] == none {
				classOf[topic] = int32(len(f.classes))
				bySum[sum] = append(bySum[sum], classOf[topic])
				f.classes = append(f.classes, class{workers: of[topic]})
			}
		}
		c := &f.classes[classOf[topic]]
		c.partitions = append(c.partitions, int32(i))
	}
}

// subscribers returns the workers of each topic, ascending.
func (f *problem) subscribers() [][]int32 {
	of := make([][]int32, len(f.in.Topics))
	count := make([]int32, len(of))
	last := make([]int32, len(of)) // a worker may name a topic twice
	each := func(do func(topic int, w int32)) {
		clear(last)
		for i := range f.in.Workers {
			w := int32(i)
			if f.number[f.in.Workers[i].Worker] != w || f.in.Workers[i].Worker == 0 {
				continue
			}
			for _, topic := range f.in.Workers[i].Topics {
				if topic >= 0 && topic < len(of) && last[topic] != w+1 {
					last[topic] = w + 1
					do(topic, w)
				}
			}
		}
	}
	each(func(topic int, _ int32) { count[topic]++ })
	for topic := range of {
		of[topic] = make([]int32, 0, count[topic])
	}
	each(func(topic int, w int32) { of[topic] = append(of[topic], w) })
	return of
}

// subscribes tells whether a worker may have partitions of the class.
func (c *class) subscribes(w int32) bool {
	_, yes := slices.BinarySearch(c.workers, w)
	return yes
}

// weight returns a worker's capacity, at least 1.
func (f *problem) weight(w int32) uint64 { return max(1, uint64(f.in.Workers[w].Weight)) }

// holder returns the worker that now holds a whole partition, if it subscribes to the class.
func (f *problem) holder(c *class, partition int32) (int32, bool) {
	now := f.in.Partitions[partition].Now
	if len(now) != 1 || now[0].Range != keyrange.Whole() {
		return 0, false
	}
	w, known := f.number[now[0].Worker]
	return w, known && c.subscribes(w)
}

// wholeHolder is holder for plain members.
func (f *problem) wholeHolder(c *class, partition int32) (int32, bool) {
	w, held := f.holder(c, partition)
	return w, held && f.in.Workers[w].Whole
}

// whole assigns a whole partition to one worker.
func (f *problem) whole(partition, w int32) {
	f.out[partition] = []Piece{{Range: keyrange.Whole(), Worker: f.in.Workers[w].Worker}}
}
