package lane

import (
	"math"
	"math/bits"

	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Applications keep partition numbers for longer than the daemon may keep its data. So the numbers of ordinary halves are fixed: they
// depend on neither the order of splits nor the topic's partition count. Nothing in this scheme may ever change (docs/internals/format.md).
//
// All ordinary halves stand in one order, those that small groups need first. That order is laid out from each of a few bases up to the
// next. A half thus has several fixed numbers, of which a table takes the lowest that is clear of the real partitions, but no number
// ever stands for two lanes. The last quarter of each hundred is the pool, from which other lanes are numbered on demand.
//
// A fixed number goes to the first rule of order that needs its half in a table. Other rules get that half's number from the pool.

const (
	// MaxNumbers bounds the partition numbers of a topic with lanes, real partitions included. librdkafka accepts 100,000.
	MaxNumbers = 60_000
	// MaxPartitions is the size of the largest topic whose quarters all have fixed numbers.
	MaxPartitions = 4096
	// MaxSerialNumbers bounds the numbers of [Table.Lanes], which only v0.3.0 gave out, one after another.
	MaxSerialNumbers = 10_000

	fixedPerHundred = 75
	poolSpan        = 20_000           // the pool of a table has a quarter of so many numbers
	maxOdd          = poolSpan / 4 / 2 // parked keys leave half of the pool to splitting

	// A half is ordinary up to minFixedDepth, and up to maxFixedDepth if its level is at most maxFixedLevel. Its level is its depth plus
	// the bits of its partition: about the logarithm of the size of a group that needs it.
	minFixedDepth = 2
	maxFixedDepth = 7
	maxFixedLevel = 9
)

var bases = [...]int32{100, 400, 2_000, 10_000}

// FirstFor returns the lowest lane number of a topic. The gap lets a topic of up to 2,500 partitions grow fourfold without reaching a lane.
// The result is at least [MaxNumbers] if the topic is too large for lanes.
func FirstFor(partitions int32) int32 {
	wanted := int32(min(max(int64(bases[0]), 4*int64(partitions)), math.MaxInt32))
	for _, base := range bases {
		if base >= wanted {
			return base
		}
	}
	if partitions <= MaxPartitions {
		return bases[len(bases)-1]
	}
	return max(wanted, MaxNumbers)
}

// InPool reports whether a number of [Table.Numbered] was given on demand, so that another data directory may give it to another lane.
func InPool(number int32) bool { return number%100 >= fixedPerHundred }

func isOrdinary(partitionBits, depth int) bool {
	return depth >= 1 && (depth <= minFixedDepth || depth <= maxFixedDepth && partitionBits+depth <= maxFixedLevel)
}

// rank returns the place of an ordinary half in the order by level, partition and slots.
func rank(l Lane) (place int64, ordinary bool) {
	depth, isHalf := Depth(l.Range)
	own := bits.Len32(uint32(l.Partition))
	if !isHalf || !isOrdinary(own, depth) {
		return 0, false
	}
	lowest := func(partitionBits int) int64 { return int64(1) << partitionBits >> 1 }
	for b := range own + depth {
		for d := 1; isOrdinary(b, d); d++ {
			if b+d < own+depth || b+d == own+depth && b < own {
				place += (lowest(b+1) - lowest(b)) << d
			}
		}
	}
	return place + (int64(l.Partition)-lowest(own))<<depth + int64(l.Range.Lo>>(32-depth)), true
}

// Fixed returns the lowest fixed number of a lane from floor on. ok is false if it has none.
func Fixed(l Lane, floor int32) (number int32, ok bool) {
	place, ordinary := rank(l)
	if !ordinary {
		return 0, false
	}
	for i, base := range bases {
		end := int32(MaxNumbers)
		if i+1 < len(bases) {
			end = bases[i+1]
		}
		if n := int64(base) + place/fixedPerHundred*100 + place%fixedPerHundred; int64(floor) <= n && n < int64(end) {
			return int32(n), true
		}
	}
	return 0, false
}

// Numbering finds the numbers of one group's lanes, and foretells those of new ones. A copy counts on by itself.
type Numbering struct {
	rule      order.Rule
	known     map[Lane]int32 // never changed
	foreign   map[int32]bool // the fixed numbers of other rules; never changed
	floor     int32          // no new number is lower
	next, end int32          // the unused part of the pool
	odd       int            // the lanes of the table that are no halves
}

// Numbering returns the numbering of a group with a rule, in a table that is not nil. Its cost grows with the table.
func (t *Table) Numbering(group string, rule order.Rule) Numbering {
	n := Numbering{rule: rule, known: t.Numbers(group, rule), foreign: make(map[int32]bool), floor: max(t.FirstOf(group), t.Next())}
	n.next = n.floor
	n.end = roundUp(min(n.floor, MaxNumbers-poolSpan), 100) + poolSpan
	for _, e := range t.Numbered {
		if InPool(e.Number) {
			n.next = max(n.next, e.Number+1)
		} else if e.Order != rule {
			n.foreign[e.Number] = true
		}
		if _, isHalf := Depth(e.Range); !isHalf {
			n.odd++
		}
	}
	return n
}

// Known returns the number that the table has for a lane.
func (n Numbering) Known(l Lane) (int32, bool) {
	number, ok := n.known[l]
	return number, ok
}

// Pooled reports whether a lane has no fixed number, although others have.
func (n Numbering) Pooled(l Lane) bool {
	_, fixed := Fixed(l, n.floor)
	return !fixed
}

// Exhausted reports whether only fixed numbers are left.
func (n Numbering) Exhausted() bool { return n.next >= n.end }

// Take returns the number that a lane has or is to get; [MaxNumbers] if none is left. A new lane must be taken only once.
func (n *Numbering) Take(l Lane) int32 {
	if number, ok := n.known[l]; ok {
		return number
	}
	if number, ok := Fixed(l, n.floor); ok && !n.foreign[number] {
		return number
	}
	for n.next < n.end && !InPool(n.next) {
		n.next++
	}
	if n.Exhausted() {
		return MaxNumbers
	}
	n.next++
	return n.next - 1
}

// FitsPark reports whether the ranges around parked slots of a partition have numbers below limit, or may get them.
func (n Numbering) FitsPark(partition int32, ranges []keyrange.Range, limit int32) bool {
	for _, r := range ranges {
		l := Lane{partition, r}
		if _, known := n.known[l]; !known && n.odd >= maxOdd || n.Take(l) >= limit {
			return false
		}
	}
	return true
}

// ParksLeft returns about how many further keys can be parked in the topic of a table that is not nil. A number is never given to
// another lane, since applications store it; only a key that is parked in the same lane again takes none.
func (t *Table) ParksLeft() int {
	const numbersPerPark = 3
	n := t.Numbering("", order.Rule{})
	pool := int(n.end-n.next) * (100 - fixedPerHundred) / 100
	return max(0, min(maxOdd-n.odd, pool)) / numbersPerPark
}

// ParksLeft returns the lowest [Table.ParksLeft], counting a topic without lanes too.
func (ts *Tables) ParksLeft() int {
	left := new(Table).ParksLeft()
	if ts == nil {
		return left
	}
	for _, t := range ts.byName { // the order is not seen
		if !t.BlanksOnly() {
			left = min(left, t.ParksLeft())
		}
	}
	return left
}

// Enter adds to a successor the lanes that have no number yet, as far as numbers are left. It returns the highest number of all the lanes.
func (n *Numbering) Enter(next *Table, lanes []Lane) (highest int32, added bool) {
	var numbered []Numbered
	for _, l := range lanes {
		number, known := n.known[l]
		if !known {
			number = n.Take(l)
		}
		if number == MaxNumbers {
			continue
		}
		highest = max(highest, number)
		if !known {
			numbered = append(numbered, Numbered{number, l, n.rule})
		}
	}
	next.Add(numbered)
	return highest, len(numbered) > 0
}

// maxHeadroom bounds the numbers that a client is shown beyond those that its group needs.
const maxHeadroom = 512

// Count returns the [ScopedClient.Count] for a group whose numbers go up to highest; 0 if the topic can have no lanes. It leaves room for
// further splits: clients take seconds to learn of a higher count, and that of a producer cannot rise.
func (n Numbering) Count(highest, partitions int32) int32 {
	if n.floor >= MaxNumbers {
		return 0
	}
	lastQuarter, _ := Fixed(Lane{partitions - 1, keyrange.Range{Lo: 3 << 30, Hi: math.MaxUint32}}, n.floor)
	if least := CountFor(max(lastQuarter, n.floor)); highest < least {
		return least
	}
	return CountFor(highest + min(2*highest, maxHeadroom))
}
