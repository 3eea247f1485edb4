package assignment

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

// cell is a run of slots with one history.
type cell struct {
	r        keyrange.Range
	holder   keyrange.Worker // 0: free
	last     keyrange.Worker // who held it last
	draining bool
	moves    int // how often it has gone to another worker
}

// group is a model of what a range group does with targets: ranges that are to go elsewhere are told to drain at moments
// that it chooses; they are released one by one and granted to whoever the target then says; and the target is made
// anew, from what is held and does not drain, when somebody joins.
type group struct {
	in     *Input
	cells  [][]cell
	target Output
	random *rand.Rand
}

// aim makes a target.
func (g *group) aim() {
	for i, cells := range g.cells {
		var now []Piece
		for _, c := range cells {
			w := c.holder
			if c.draining {
				w = 0
			}
			if n := len(now); n > 0 && now[n-1].Worker == w {
				now[n-1].Range.Hi = c.r.Hi
			} else {
				now = append(now, Piece{c.r, w})
			}
		}
		g.in.Partitions[i].Now = now
	}
	g.target = KeyRange(g.in)
	g.cut()
}

// cut cuts the cells along the target. What drains and is to stay does not drain any more.
func (g *group) cut() {
	for i, cells := range g.cells {
		var cut []cell
		for _, piece := range g.target.Partitions[i] {
			for len(cells) > 0 && cells[0].r.Lo <= piece.Range.Hi {
				c := cells[0]
				c.r.Hi = min(c.r.Hi, piece.Range.Hi)
				c.draining = c.draining && piece.Worker != c.holder
				cut = append(cut, c)
				if cells[0].r.Hi > piece.Range.Hi {
					cells[0].r.Lo = piece.Range.Hi + 1
					break
				}
				cells = cells[1:]
			}
		}
		g.cells[i] = cut
	}
}

// to returns who is to have a cell.
func (g *group) to(i int, c *cell) keyrange.Worker {
	for _, piece := range g.target.Partitions[i] {
		if piece.Range.Has(c.r.Lo) {
			return piece.Worker
		}
	}
	return 0
}

// drain tells all ranges that are to go elsewhere to drain, and tells whether there are any.
func (g *group) drain() bool {
	some := false
	for i, cells := range g.cells {
		for j := range cells {
			if c := &cells[j]; c.holder != 0 && !c.draining && g.to(i, c) != c.holder {
				c.draining, some = true, true
			}
		}
	}
	return some
}

// proceed lets each range that drains be released, and each that is free be granted, with a chance of one in a number;
// some ranges are released in two parts.
func (g *group) proceed(chance int) {
	for i, cells := range g.cells {
		for begin, end := 0, 0; begin < len(cells); begin = end {
			first := &cells[begin]
			for end = begin; end < len(cells); end++ {
				c := &cells[end]
				if c.holder != first.holder || c.draining != first.draining || c.holder == 0 && g.to(i, c) != g.to(i, first) {
					break
				}
			}
			if g.random.IntN(chance) > 0 {
				continue
			}
			run := cells[begin:end]
			switch {
			case first.draining:
				if chance > 1 && g.random.IntN(3) == 0 {
					run = run[:(len(run)+1)/2]
				}
				for j := range run {
					run[j].holder, run[j].draining = 0, false
				}
			case first.holder == 0:
				w := g.to(i, first)
				for j := range run {
					c := &run[j]
					if c.holder = w; w != c.last {
						c.last = w
						c.moves++
					}
				}
			}
		}
		joined := cells[:1]
		for _, c := range cells[1:] {
			last := &joined[len(joined)-1]
			if one := (cell{last.r, c.holder, c.last, c.draining, c.moves}); *last == one {
				last.r.Hi = c.r.Hi
			} else {
				joined = append(joined, c)
			}
		}
		g.cells[i] = joined
	}
	g.cut()
}

func (g *group) busy() bool {
	for _, cells := range g.cells {
		for _, c := range cells {
			if c.draining || c.holder == 0 {
				return true
			}
		}
	}
	return false
}

// TestABurstMovesNoSlotMoreThanTwice: one worker holds all and a thousand join. Ranges are taken from workers twice: when
// some have joined, and when all have; releases and grants happen meanwhile. Then it is at rest. It makes no difference how
// many places there are for each worker, which are 32 times the partitions.
func TestABurstMovesNoSlotMoreThanTwice(t *testing.T) {
	for _, c := range []struct{ partitions, workers int }{
		{64, 1000},
		{100, 1000},
		{300, 300},
		{12, 30},
		{1, 7},
		{1, 31},
		{48, 1000},
		{40, 1000},
		{36, 1000},
		{33, 1000},
		{32, 1000},
		{24, 1000},
		{3, 70},
		{1, 1000},
	} {
		if raceEnabled && c.workers == 1000 {
			continue // there is nothing to race with; it only takes ten times as long
		}
		for seed, first := range []int{1, c.workers / 10, c.workers / 2, c.workers - c.workers/10} {
			t.Run(fmt.Sprintf("%d partitions, %d workers, %d at first", c.partitions, c.workers, first), func(t *testing.T) {
				burst(t, uint64(seed), c.partitions, c.workers, first)
			})
		}
	}
}

func burst(t *testing.T, seed uint64, partitions, workers, first int) {
	g := &group{in: same(partitions, 1, 32), cells: make([][]cell, partitions), random: rand.New(rand.NewPCG(seed, 9))}
	for i := range g.cells {
		g.cells[i] = []cell{{r: keyrange.Whole(), holder: 1, last: 1}}
	}
	for range first {
		join(g.in)
	}
	g.aim()
	g.drain()
	every := max(1, (workers-first)/40)
	for len(g.in.Workers) < workers+1 {
		join(g.in)
		if len(g.in.Workers)%every == 0 {
			g.aim()
			g.proceed(3)
		}
	}
	g.aim()
	g.drain()
	for range 12 {
		g.proceed(3)
	}
	for g.busy() {
		g.proceed(1)
	}
	require.False(t, g.drain(), "it is at rest")
	for _, cells := range g.cells {
		for _, c := range cells {
			require.LessOrEqual(t, c.moves, 2)
		}
	}
	requireSound(t, g.in, g.target, false)
	require.Len(t, slotsOf(g.target.Partitions), min(workers+1, 32*partitions), "each for whom there is a place has something")
	if 32*partitions > workers {
		require.LessOrEqual(t, fullness(g.in, g.target), 1.25+1e-6)
	}
	g.aim()
	require.False(t, g.drain(), "nor does it move when the target is made again")
}
