package assignment

import (
	"math/bits"
	"slices"
)

const (
	slots    = 1 << 32
	bins     = 64 // the length of Partition.Loads
	binSlots = slots / bins

	// allLoad is the sum to which an input's loads are scaled. It leaves headroom for additions and still resolves single slots of ten
	// thousand partitions.
	allLoad = 1 << 55

	idle = 256

	huge = 1<<64 - 1
)

// meter measures the load of a part of a partition. Loads are in units of an input: about allLoad together.
type meter struct {
	total uint64
	below []uint64 // the load below the edges of the bins, bins+1 of them; nil: spread evenly
}

// upTo returns the load of all slots below slot, which may be at most slots.
func (m *meter) upTo(slot uint64) uint64 {
	if m.below == nil {
		return mulDiv(m.total, slot, slots)
	}
	i := slot / binSlots
	if i == bins {
		return m.total
	}
	return m.below[i] + mulDiv(m.below[i+1]-m.below[i], slot%binSlots, binSlots)
}

// at returns the first slot that has at least this load below it. The load is at most the total.
func (m *meter) at(load uint64) uint64 {
	if m.below == nil {
		return mulDivUp(load, slots, m.total)
	}
	i, _ := slices.BinarySearch(m.below, load)
	if i == 0 {
		return 0
	}
	return uint64(i-1)*binSlots + mulDivUp(load-m.below[i-1], binSlots, m.below[i]-m.below[i-1])
}

// of returns the load of the slots [from, to).
func (m *meter) of(from, to uint64) uint64 { return m.upTo(to) - m.upTo(from) }

// limit scales a meter down so that its total is at most about total.
func (m *meter) limit(total uint64) {
	if m.total <= total {
		return
	}
	was := m.total
	m.total = max(1, total)
	if m.below == nil {
		return
	}
	m.below = slices.Clone(m.below)
	for i := range m.below {
		m.below[i] = mulDiv(m.below[i], m.total, was)
	}
}

// meters returns a meter for each partition. It adds 1/idle of the mean load, spread evenly, to the reported loads, so that currently
// idle slots have a cost too and do not all go to one worker.
func meters(parts []Partition) []meter {
	var high, low uint64
	add := func(load uint64) {
		var carry uint64
		low, carry = bits.Add64(low, load, 0)
		high += carry
	}
	uneven := 0
	for i := range parts {
		if len(parts[i].Loads) != bins {
			add(parts[i].Load)
			continue
		}
		uneven++
		for _, load := range parts[i].Loads {
			add(load)
		}
	}
	shift := bits.Len64(high)
	all := low
	if shift > 0 {
		shift++ // so that all the shifted loads are less than all together
		all = high<<(64-shift) | low>>shift
	}
	base := max(1, allLoad/uint64(max(1, len(parts)))/bins/idle)
	scale := func(load uint64) uint64 {
		if all == 0 {
			return 0
		}
		return mulDiv(load>>shift, allLoad, all)
	}
	edges := make([]uint64, uneven*(bins+1))
	ms := make([]meter, len(parts))
	for i := range parts {
		m := &ms[i]
		if len(parts[i].Loads) != bins {
			m.total = scale(parts[i].Load) + bins*base
			continue
		}
		m.below, edges = edges[:bins+1:bins+1], edges[bins+1:]
		for j, load := range parts[i].Loads {
			m.below[j+1] = m.below[j] + scale(load) + base
		}
		m.total = m.below[bins]
	}
	return ms
}

// mulDiv returns a·b/c, rounded down and saturating at huge. c must not be 0.
func mulDiv(a, b, c uint64) uint64 {
	high, low := bits.Mul64(a, b)
	if high >= c {
		return huge
	}
	q, _ := bits.Div64(high, low, c)
	return q
}

// mulDivUp is mulDiv rounded up.
func mulDivUp(a, b, c uint64) uint64 {
	high, low := bits.Mul64(a, b)
	if high >= c {
		return huge
	}
	q, rest := bits.Div64(high, low, c)
	if rest > 0 {
		q++
	}
	return q
}
