package keyrange

// Cap merges adjacent steps until there are at most limit of them (at least 1), and returns how many it removed. A merge takes the
// lower of the two positions, so it can cause duplicates after a crash but never loses a record. It merges the pair that causes the
// fewest duplicates, assuming evenly spread keys: the smallest product of the offset difference and the number of lowered slots, and
// on a tie the lowest slots. It also frees excess capacity.
func (f *Frontier) Cap(limit int) int {
	if len(f.steps) <= limit && cap(f.steps) <= spareSteps { // the usual case, kept small enough to be inlined
		return 0
	}
	return f.merge(limit)
}

func (f *Frontier) merge(limit int) int {
	before := f.Len()
	if limit = max(limit, 1); before > limit+capByOne {
		f.capMany(limit)
	}
	for len(f.steps) > limit {
		i := f.cheapest()
		to := f.steps[i-1]
		lowered := i
		if f.steps[i].before(to.position()) {
			to, lowered = f.steps[i], i-1
		}
		f.steps[lowered] = f.steps[lowered].moved(to.position())
		f.steps = join(f.steps, max(lowered, 1)-1, min(lowered+1, len(f.steps)-1))
	}
	f.steps = fit(f.steps)
	return before - f.Len()
}

// capByOne is the largest excess of steps that is merged by a linear search per merge. Beyond it that would be quadratic.
const capByOne = 4

// spareSteps is the spare capacity, in steps, that any frontier may keep.
const spareSteps = 16

// fit reallocates steps whose capacity far exceeds their length.
func fit(steps []mark) []mark {
	if cap(steps) <= len(steps)+len(steps)/4+spareSteps {
		return steps
	}
	return append(make([]mark, 0, (len(steps)+7)&^7), steps...)
}

// cheapest returns the index of the second step of the pair that Cap merges next. There are at least two steps.
func (f *Frontier) cheapest() int {
	found, least := 1, f.mergeCost(1)
	for i := 2; i < len(f.steps); i++ {
		if cost := f.mergeCost(i); cost.less(least) {
			found, least = i, cost
		}
	}
	return found
}

// mergeCost returns the cost of merging steps[i-1] and steps[i]: offsets times slots.
func (f *Frontier) mergeCost(i int) product {
	return costOf(f.steps[i-1], f.steps[i], reach(f.steps, i).Hi)
}

// costOf returns the cost of merging two adjacent steps; hi is the last slot of the upper one.
func costOf(below, above mark, hi uint32) product {
	if above.before(below.position()) {
		return multiply(uint64(below.offset-above.offset), uint64(above.lo)-uint64(below.lo))
	}
	return multiply(uint64(above.offset-below.offset), uint64(hi)-uint64(above.lo)+1)
}

// capMany is Cap with a heap of the pairs.
func (f *Frontier) capMany(limit int) {
	c := capper{steps: f.steps, remaining: len(f.steps), prev: make([]int, len(f.steps)), next: make([]int, len(f.steps))}
	c.pairs = make([]pair, 0, len(f.steps))
	for i := range c.steps {
		c.prev[i], c.next[i] = i-1, i+1
		if i > 0 {
			c.pairs = append(c.pairs, c.pair(i))
		}
	}
	for i := len(c.pairs)/2 - 1; i >= 0; i-- {
		c.sink(i)
	}
	for c.remaining > limit {
		p := c.pop()
		if c.next[p.at] != gone && c.pair(p.at) == p { // else it has changed since
			c.merge(p.at)
		}
	}
	kept := f.steps[:0]
	for i := 0; i < len(c.steps); i = c.next[i] {
		kept = append(kept, c.steps[i])
	}
	f.steps = kept
}

// capper merges steps in a doubly linked list.
type capper struct {
	steps      []mark
	prev, next []int  // by step index; next is gone for a step that was merged into its predecessor
	remaining  int    // the number of remaining steps
	pairs      []pair // a heap, which may contain stale pairs
}

const gone = -1

// pair is a step and the one before it.
type pair struct {
	cost product
	at   int // the upper of the two
}

func (c *capper) pair(at int) pair {
	hi := uint32(lastSlot)
	if n := c.next[at]; n < len(c.steps) {
		hi = c.steps[n].lo - 1
	}
	return pair{costOf(c.steps[c.prev[at]], c.steps[at], hi), at}
}

// merge merges the step at an index with its predecessor, and then with neighbours that have become equal.
func (c *capper) merge(at int) {
	below := c.prev[at]
	if c.steps[at].before(c.steps[below].position()) {
		c.steps[below] = c.steps[below].moved(c.steps[at].position())
	}
	c.drop(at)
	if n := c.next[below]; n < len(c.steps) && c.steps[n].position() == c.steps[below].position() {
		c.drop(n)
	}
	if p := c.prev[below]; p >= 0 && c.steps[p].position() == c.steps[below].position() {
		c.drop(below)
		below = p
	}
	if c.prev[below] >= 0 {
		c.push(c.pair(below))
	}
	if n := c.next[below]; n < len(c.steps) {
		c.push(c.pair(n))
	}
}

func (c *capper) drop(at int) {
	p, n := c.prev[at], c.next[at]
	c.next[p] = n
	if n < len(c.steps) {
		c.prev[n] = p
	}
	c.next[at] = gone
	c.remaining--
}

func (p pair) less(q pair) bool { return p.cost.less(q.cost) || p.cost == q.cost && p.at < q.at }

func (c *capper) push(p pair) {
	c.pairs = append(c.pairs, p)
	for i := len(c.pairs) - 1; i > 0; {
		up := (i - 1) / 2
		if !c.pairs[i].less(c.pairs[up]) {
			return
		}
		c.pairs[i], c.pairs[up] = c.pairs[up], c.pairs[i]
		i = up
	}
}

func (c *capper) pop() pair {
	p, last := c.pairs[0], len(c.pairs)-1
	c.pairs[0] = c.pairs[last]
	c.pairs = c.pairs[:last]
	c.sink(0)
	return p
}

func (c *capper) sink(i int) {
	for {
		down := 2*i + 1
		if down+1 < len(c.pairs) && c.pairs[down+1].less(c.pairs[down]) {
			down++
		}
		if down >= len(c.pairs) || !c.pairs[down].less(c.pairs[i]) {
			return
		}
		c.pairs[i], c.pairs[down] = c.pairs[down], c.pairs[i]
		i = down
	}
}
