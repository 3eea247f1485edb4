package cache

import (
	"iter"
	"math"
	"math/bits"
)

// extent is consecutive blocks.
type extent struct{ first, count int }

// blocks allocates blocks of one size from a bitmap, the lowest first. An allocation need not be contiguous, so no space is lost to
// fragmentation. It is not safe for concurrent use.
type blocks struct {
	limit, inUse int
	words        []uint64 // a set bit is in use; grows on demand
	// No word before these indexes is entirely free, or has a free bit.
	firstEmpty, firstPartial int
}

const wordBlocks = 64

// take returns n blocks; nil if there are not so many.
func (b *blocks) take(n int) (taken []extent) {
	if n > b.limit-b.inUse {
		return nil
	}
	b.inUse += n
	add := func(first, count int) {
		if last := len(taken) - 1; last >= 0 && taken[last].first+taken[last].count == first {
			taken[last].count += count
		} else {
			taken = append(taken, extent{first, count})
		}
		n -= count
	}
	for ; n >= wordBlocks && b.firstEmpty < b.limit/wordBlocks; b.firstEmpty++ { // whole words first, for long extents
		if w := b.word(b.firstEmpty); *w == 0 {
			*w = math.MaxUint64
			add(b.firstEmpty*wordBlocks, wordBlocks)
		}
	}
	for n > 0 {
		w := b.word(b.firstPartial)
		if *w == math.MaxUint64 {
			b.firstPartial++
			continue
		}
		at := bits.TrailingZeros64(^*w)
		count := min(n, bits.TrailingZeros64(*w>>at), wordBlocks-at)
		*w |= mask(at, count)
		add(b.firstPartial*wordBlocks+at, count)
	}
	return taken
}

func (b *blocks) word(i int) *uint64 {
	for i >= len(b.words) {
		b.words = append(b.words, 0)
	}
	return &b.words[i]
}

func mask(at, count int) uint64 { return math.MaxUint64 >> (wordBlocks - count) << at }

// give frees blocks that take has returned.
func (b *blocks) give(extents []extent) {
	for _, e := range extents {
		b.inUse -= e.count
		b.firstEmpty, b.firstPartial = min(b.firstEmpty, e.first/wordBlocks), min(b.firstPartial, e.first/wordBlocks)
		for e.count > 0 {
			at := e.first % wordBlocks
			count := min(e.count, wordBlocks-at)
			b.words[e.first/wordBlocks] &^= mask(at, count)
			e = extent{e.first + count, e.count - count}
		}
	}
}

// emptyWords yields the longest extents that consist of entirely free words, as far as blocks were ever taken.
func (b *blocks) emptyWords() iter.Seq[extent] {
	return func(yield func(extent) bool) {
		for i := 0; i < len(b.words); i++ {
			first := i
			for i < len(b.words) && b.words[i] == 0 {
				i++
			}
			if i > first && !yield(extent{first * wordBlocks, min(i*wordBlocks, b.limit) - first*wordBlocks}) {
				return
			}
		}
	}
}

func blocksFor(size, blockBytes int) int { return (size + blockBytes - 1) / blockBytes }
