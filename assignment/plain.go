package assignment

// plain assigns whole partitions to plain members, and returns which partitions it assigned. Each plain member gets its fair share
// rounded down, and at least one partition if one is available to it.
func (f *problem) plain() []bool {
	p := plainProblem{
		problem: f,
		taken:   make([]bool, len(f.in.Partitions)),
		spare:   make([]int, len(f.in.Topics)),
		fair:    make([]int, len(f.in.Workers)),
		got:     make([]int, len(f.in.Workers)),
	}
	var mixed []mixedClass
	var alone []batch
	for i := range f.classes {
		c := &f.classes[i]
		switch plain := f.plainOf(c); {
		case len(plain) == 0:
		case len(plain) == len(c.workers):
			alone = append(alone, p.open(c))
		default:
			mixed = append(mixed, p.mix(c, plain))
		}
	}
	for i := range mixed {
		p.keep(&mixed[i])
	}
	for i := range mixed {
		p.pick(&mixed[i])
	}
	f.spread(alone, p.got)
	for _, b := range alone {
		for i, partition := range b.partitions {
			p.give(partition, b.holders[i])
		}
	}
	return p.taken
}

// plainProblem is the state for assigning partitions to plain members.
type plainProblem struct {
	*problem
	taken []bool // by partition: it is assigned to a plain member
	spare []int  // by topic: partitions that plain members may still take from range members
	fair  []int  // by worker: whole partitions of its fair share, of all classes
	got   []int  // by worker: the number of partitions assigned to it
}

// mixedClass is a class with both plain members and range workers.
type mixedClass struct {
	*class
	plain []int32 // the plain members, ascending
	quota []int   // by index of plain: how many partitions the member may have
	got   []int   // by index of plain: how many partitions the member has
}

func (f *problem) plainOf(c *class) []int32 {
	var plain []int32
	for _, w := range c.workers {
		if f.in.Workers[w].Whole {
			plain = append(plain, w)
		}
	}
	return plain
}

// open prepares a class of plain members only.
func (p *plainProblem) open(c *class) batch {
	b := batch{workers: c.workers}
	for _, i := range c.partitions {
		w, held := p.wholeHolder(c, i)
		switch {
		case held && p.in.Partitions[i].Shared:
			p.give(i, w)
			p.got[w]++
		case held:
			b.partitions, b.holders = append(b.partitions, i), append(b.holders, w)
		case !p.in.Partitions[i].Shared:
			b.partitions, b.holders = append(b.partitions, i), append(b.holders, unheld)
		}
	}
	return b
}

// mix prepares a class of plain and other members.
func (p *plainProblem) mix(c *class, plain []int32) mixedClass {
	m := mixedClass{class: c, plain: plain, quota: make([]int, len(plain)), got: make([]int, len(plain))}
	for _, i := range c.partitions {
		p.spare[p.in.Partitions[i].Topic]++
	}
	if !p.in.Take {
		last := -1
		for _, i := range c.partitions {
			if topic := p.in.Partitions[i].Topic; topic != last && p.spare[topic] > 0 {
				p.spare[topic]--
				last = topic
			}
		}
	}
	var weights uint64
	for _, w := range c.workers {
		weights += p.weight(w)
	}
	for i, w := range plain {
		m.quota[i] = int(mulDiv(uint64(len(c.partitions)), p.weight(w), weights))
		p.fair[w] += m.quota[i]
	}
	return m
}

// more tells whether a plain member may have one more partition of a mixed class.
func (p *plainProblem) more(m *mixedClass, i int) bool {
	w := m.plain[i]
	return m.got[i] < m.quota[i] || p.fair[w] == 0 && p.got[w] == 0
}

func (p *plainProblem) take(m *mixedClass, i int, partition int32) {
	p.give(partition, m.plain[i])
	p.spare[p.in.Partitions[partition].Topic]--
	p.got[m.plain[i]]++
	m.got[i]++
}

func (p *plainProblem) give(partition, w int32) {
	p.whole(partition, w)
	p.taken[partition] = true
}

// keep lets plain members keep the partitions that they hold, within their quota.
func (p *plainProblem) keep(m *mixedClass) {
	at := make(map[int32]int, len(m.plain))
	for i, w := range m.plain {
		at[w] = i
	}
	for _, partition := range m.partitions {
		w, held := p.wholeHolder(m.class, partition)
		if held && p.spare[p.in.Partitions[partition].Topic] > 0 && p.more(m, at[w]) {
			p.take(m, at[w], partition)
		}
	}
}

// pick fills the quotas of a mixed class's plain members, one partition at a time in the order of joining.
func (p *plainProblem) pick(m *mixedClass) {
	var c *candidates
	for again := true; again; {
		again = false
		for i := range m.plain {
			if !p.more(m, i) {
				continue
			}
			if c == nil {
				c = p.candidates(m)
			}
			partition, some := c.best(p)
			if !some {
				return
			}
			p.take(m, i, partition)
			c.gone(p, partition)
			again = true
		}
	}
}

// candidates are the partitions of a mixed class that may be given to plain members.
type candidates struct {
	free   []int32
	owners []int    // for each candidate: how many workers hold a range of it
	holds  []uint64 // by worker: the slots that it holds of the class
}

func (p *plainProblem) candidates(m *mixedClass) *candidates {
	c := &candidates{holds: make([]uint64, len(p.in.Workers))}
	seen := make(map[int32]bool)
	for _, i := range m.partitions {
		if p.taken[i] {
			continue
		}
		clear(seen)
		for w, size := range p.holders(i) {
			seen[w] = true
			c.holds[w] += size
		}
		if !p.in.Partitions[i].Shared {
			c.free, c.owners = append(c.free, i), append(c.owners, len(seen))
		}
	}
	return c
}

// holders calls yield with each known worker that holds slots of a partition, and how many, piece by piece.
func (p *plainProblem) holders(partition int32) func(yield func(w int32, slots uint64) bool) {
	return func(yield func(int32, uint64) bool) {
		for _, piece := range p.in.Partitions[partition].Now {
			if w, known := p.number[piece.Worker]; known && !yield(w, piece.Range.Size()) {
				return
			}
		}
	}
}

// best returns the partition with the fewest owners, as it needs the fewest revocations. Ties go to the partition of the worker that
// holds the most slots.
func (c *candidates) best(p *plainProblem) (int32, bool) {
	best, most := -1, uint64(0)
	for j, i := range c.free {
		if p.taken[i] || p.spare[p.in.Partitions[i].Topic] <= 0 {
			continue
		}
		var holds uint64
		for w := range p.holders(i) {
			holds = max(holds, c.holds[w])
		}
		if best < 0 || c.owners[j] < c.owners[best] || c.owners[j] == c.owners[best] && holds > most {
			best, most = j, holds
		}
	}
	if best < 0 {
		return 0, false
	}
	return c.free[best], true
}

// gone notes that a partition is taken from its holders.
func (c *candidates) gone(p *plainProblem, partition int32) {
	for w, size := range p.holders(partition) {
		c.holds[w] -= min(size, c.holds[w])
	}
}
