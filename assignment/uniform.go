package assignment

const unheld = int32(-1)

// Uniform assigns whole partitions to all workers, in proportion to their weights and as evenly as whole partitions and different
// subscriptions allow. A partition stays with its sole owner unless that would be uneven. It ignores loads, Whole, Shared, Take and
// MaxOwners: each partition has one owner.
func Uniform(in *Input) Output {
	f := newProblem(in)
	batches := make([]batch, len(f.classes))
	for i := range f.classes {
		c := &f.classes[i]
		b := batch{partitions: c.partitions, workers: c.workers, holders: make([]int32, len(c.partitions))}
		for j, partition := range c.partitions {
			b.holders[j] = unheld
			if w, held := f.holder(c, partition); held {
				b.holders[j] = w
			}
		}
		batches[i] = b
	}
	f.spread(batches, make([]int, len(in.Workers)))
	for _, b := range batches {
		for i, partition := range b.partitions {
			f.whole(partition, b.holders[i])
		}
	}
	return Output{Partitions: f.out}
}

// batch is a set of partitions that are assigned whole, among the same workers.
type batch struct {
	partitions []int32
	workers    []int32 // ascending, not empty
	holders    []int32 // by partition: a worker, or unheld
}

// spread finds a holder for each partition of the batches. got counts each worker's partitions, in these batches and elsewhere.
func (f *problem) spread(batches []batch, got []int) {
	for _, b := range batches {
		for _, w := range b.holders {
			if w != unheld {
				got[w]++
			}
		}
	}
	for i := range batches {
		f.assignUnowned(&batches[i], got)
	}
	// Balancing one batch may free workers to take from another. Each move narrows the gap between two workers, so the loop
	// terminates; the bound only limits its time.
	for range 16 {
		moved := false
		for i := range batches {
			moved = f.balance(&batches[i], got) || moved
		}
		if !moved {
			return
		}
	}
}

// ranks returns the workers of a batch as holders whose level is (partitions + plus) / weight.
func (f *problem) ranks(b *batch, got []int, plus int) []holder {
	hold := make([]holder, len(b.workers)+1)
	for i, w := range b.workers {
		hold[i+1] = holder{share: f.weight(w), load: uint64(got[w] + plus)}
		hold[i+1].weigh()
	}
	return hold
}

// assignUnowned assigns each unowned partition to the worker with the fewest partitions per weight.
func (f *problem) assignUnowned(b *batch, got []int) {
	var empty *heap
	for i := range b.holders {
		if b.holders[i] != unheld {
			continue
		}
		if empty == nil {
			empty = newHeap(f.ranks(b, got, 1), false)
		}
		first, _ := empty.top()
		w := b.workers[first-1]
		b.holders[i] = w
		got[w]++
		empty.add(first, 1)
	}
}

// balance moves partitions from the worker with the most per weight to the one with the fewest, as long as the receiver stays below
// the donor's previous level.
func (f *problem) balance(b *batch, got []int) bool {
	of := make([][]int, len(b.workers)) // partitions in b
	at := make(map[int32]int, len(b.workers))
	for i, w := range b.workers {
		at[w] = i
	}
	for i, w := range b.holders {
		of[at[w]] = append(of[at[w]], i)
	}
	full, empty := newHeap(f.ranks(b, got, 0), true), newHeap(f.ranks(b, got, 1), false)
	moved := false
	for {
		from, some := full.top()
		to, _ := empty.top()
		if !some {
			return moved
		}
		v, w := b.workers[from-1], b.workers[to-1]
		has := of[from-1]
		if len(has) == 0 {
			full.drop() // all its partitions are in other batches
			continue
		}
		if uint64(got[w]+1)*f.weight(v) >= uint64(got[v])*f.weight(w) {
			return moved
		}
		last := has[len(has)-1]
		of[from-1], of[to-1] = has[:len(has)-1], append(of[to-1], last)
		b.holders[last] = w
		got[v]--
		got[w]++
		full.add(from, -1)
		full.add(to, 1)
		empty.add(from, -1)
		empty.add(to, 1)
		moved = true
	}
}
