package split

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Index has the slots of a chunk's records, which lie uncompressed, one after another, in memory of the caller. It never changes.
type Index struct {
	first   int64 // offset of the first record
	records []indexed
	batches []indexedBatch
	keyless bool // some record may lack a key
}

type indexed struct {
	slot  uint32
	delta uint32 // of its offset from Index.first
	end   uint32 // in the bytes of all records
}

type indexedBatch struct {
	header header
	end    int // in Index.records
}

// Index returns the records of a chunk that was read under the zero Rule, and their index; nil if it has none. The pieces are valid
// until the next chunk.
func (s *Splitter) Index() (pieces [][]byte, x *Index) {
	if len(s.entries) == 0 {
		return nil, nil
	}
	x = &Index{first: s.entries[0].offset, records: make([]indexed, len(s.entries)), batches: make([]indexedBatch, len(s.sources)), keyless: s.keyless}
	pieces = make([][]byte, len(s.sources))
	end := uint32(0)
	for i := range s.entries {
		e := &s.entries[i]
		if in := &s.sources[e.source]; pieces[e.source] == nil {
			pieces[e.source], x.batches[e.source].header = in.records[e.start:], in.header
		}
		end += uint32(e.end - e.start)
		x.records[i], x.batches[e.source].end = indexed{e.hash, uint32(e.offset - x.first), end}, i+1
	}
	return pieces, x
}

// Serves reports whether the records of an index from [Splitter.Index] have the same slots under a rule of order.
func (x *Index) Serves(rule order.Rule) bool {
	return rule.By == order.Key && (!rule.Together || !x.keyless)
}

// Reindex returns the index of the present chunk with the slots of a rule of order. x is the result of [Splitter.Index].
func (s *Splitter) Reindex(x *Index, rule order.Rule) *Index {
	ordered := &Index{first: x.first, records: slices.Clone(x.records), batches: x.batches}
	i := 0
	s.EachRecord(func(r Record) {
		ordered.records[i].slot = r.Slot(rule)
		i++
	})
	return ordered
}

// First returns the offset of the first record.
func (x *Index) First() int64 { return x.first }

// Size returns the bytes of memory that the index takes.
func (x *Index) Size() int {
	return int(unsafe.Sizeof(*x)) + len(x.records)*int(unsafe.Sizeof(indexed{})) + len(x.batches)*int(unsafe.Sizeof(indexedBatch{}))
}

func (x *Index) start(i int) uint32 {
	if i == 0 {
		return 0
	}
	return x.records[i-1].end
}

// Selection is the records of some key ranges within a part of an [Index].
type Selection struct {
	Size    int   // at least the bytes of their batches; 0: there is no record
	Last    int64 // offset of the last record
	Whole   bool  // no later record of the index lies in the ranges and the window
	Missing bool  // the next such record was left out by [Index.Thin]
	Records int

	from, to int // in Index.records
}

// recordOverhead is the most that encoding adds to a record: a batch of its own, or longer deltas.
const recordOverhead = headerSize

// mergedOverhead is the usual growth of a record's deltas in a merged batch.
const mergedOverhead = 3

// Select returns the records of ranges at or after an offset, as many as fit into limit bytes, or with atLeastOne at least one.
func (x *Index) Select(ranges []keyrange.Range, offset int64, limit int, atLeastOne bool) Selection {
	return x.SelectWithin(ranges, Window{From: offset, Before: math.MaxInt64, Records: math.MaxInt}, limit, atLeastOne)
}

// Window bounds a selection to so many records, from an offset up to, but not including, another.
type Window struct {
	From, Before int64
	Records      int
	// Merged expects the records to share batches. [Selection.Size] is then an estimate, which their encoding may exceed.
	Merged bool
}

// SelectWithin is Select within a window. atLeastOne does not override the window.
func (x *Index) SelectWithin(ranges []keyrange.Range, w Window, limit int, atLeastOne bool) Selection {
	var s Selection
	overhead := recordOverhead
	if w.Merged {
		overhead = mergedOverhead
	}
	for i := range x.within(ranges, x.search(w.From), x.search(w.Before)) {
		size := int(x.records[i].end-x.start(i)) + overhead
		if s.Records == w.Records || s.Size+size > limit && (s.Size > 0 || !atLeastOne) {
			return s
		}
		if size == overhead {
			s.Missing = true
			return s
		}
		if s.Size == 0 {
			s.from = i
		}
		s.Size += size
		s.Records++
		s.Last = x.offset(i)
		s.to = i + 1
	}
	s.Whole = true
	return s
}

// within yields the indexes of the records of some ranges, from one index up to another.
func (x *Index) within(ranges []keyrange.Range, from, to int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for at := from; at < to; at += 64 {
			for found := matches(ranges, x.records[at:min(at+64, to)]); found != 0; found &= found - 1 {
				if !yield(at + bits.TrailingZeros64(found)) {
					return
				}
			}
		}
	}
}

// matches returns a bit for each of up to 64 records that lies in the ranges. Slots are random, so a branch on them would be mispredicted
// once for each record that is found.
func matches(ranges []keyrange.Range, records []indexed) (found uint64) {
	for _, r := range ranges {
		size, inRange := uint64(r.Hi-r.Lo)+1, uint64(0)
		for i := range records {
			inRange = inRange>>1 | (uint64(records[i].slot-r.Lo)-size)&(1<<63)
		}
		found |= inRange
	}
	return found >> (64 - len(records))
}

func has(ranges []keyrange.Range, slot uint32) bool {
	for _, r := range ranges {
		if slot-r.Lo <= r.Hi-r.Lo { // one branch, and one that is rarely taken
			return true
		}
	}
	return false
}

// Add encodes a selection that was made with the same ranges, none of which is empty. The pieces have the bytes that came with the
// index, cut anywhere; they are only read. Successive selections of one log are merged.
func (e *Encoder) Add(x *Index, s Selection, ranges []keyrange.Range, pieces [][]byte) {
	e.picked = x.pick(e.picked, s, ranges)
	e.touched += x.touch(e.picked, pieces)
	batches, skipped := x.batches, 0 // bytes before pieces[0]
	for _, i := range e.picked {
		for batches[0].end <= i {
			batches = batches[1:]
		}
		start, end := int(x.start(i)), int(x.records[i].end)
		for skipped+len(pieces[0]) <= start {
			skipped, pieces = skipped+len(pieces[0]), pieces[1:]
		}
		raw := e.contiguous(pieces, start-skipped, end-start)
		r, _ := next(raw) // it was decoded before
		h := &batches[0].header
		e.add(h, h.base+r.delta, h.baseTime+r.timeDelta, raw, r.body)
	}
}

// pick returns the indexes of a selection's records, in the memory of a former result.
func (x *Index) pick(picked []int, s Selection, ranges []keyrange.Range) []int {
	picked = picked[:0]
	for i := range x.within(ranges, s.from, s.to) {
		picked = append(picked, i)
	}
	return picked
}

// touch brings the start of each picked record into the processor's cache. They lie scattered, so each is a miss; here the misses overlap,
// while between the encoding of two records they would not. The result only keeps the compiler from dropping the loads.
func (x *Index) touch(picked []int, pieces [][]byte) (sum byte) {
	const cacheLine, mostBytes = 64, 1 << 10
	skipped := 0
	for _, i := range picked {
		start := int(x.start(i))
		for skipped+len(pieces[0]) <= start {
			skipped, pieces = skipped+len(pieces[0]), pieces[1:]
		}
		record := pieces[0][start-skipped:]
		record = record[:min(len(record), int(x.records[i].end)-start, mostBytes)]
		for at := 0; at < len(record); at += cacheLine {
			sum += record[at]
		}
	}
	return sum
}

// contiguous returns size bytes of pieces, from an index of the first. A large record gets memory of its own, as flushLarge needs it.
func (e *Encoder) contiguous(pieces [][]byte, at, size int) []byte {
	var b []byte
	switch {
	case size > largeRecordBytes:
		b = make([]byte, size)
	case at+size <= len(pieces[0]):
		return pieces[0][at : at+size]
	default:
		e.joined = append(e.joined[:0], make([]byte, size)...)
		b = e.joined
	}
	for n := 0; n < size; pieces, at = pieces[1:], 0 {
		n += copy(b[n:], pieces[0][at:])
	}
	return b
}
