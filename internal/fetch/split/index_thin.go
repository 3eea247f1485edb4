package split

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Thin returns a copy of the records of some ranges, and their index. The pieces are as for [Encoder.Add]. The new index still has the
// slots and offsets of the other records, and a selection ends before the first of them: see [Selection.Missing].
func (x *Index) Thin(ranges []keyrange.Range, pieces [][]byte) (records []byte, thinned *Index) {
	thinned = x.Like(x)
	size := uint32(0)
	for i, r := range x.records {
		if has(ranges, r.slot) {
			size += r.end - x.start(i)
		}
		thinned.records[i].end = size
	}
	records = make([]byte, size)
	skipped := 0 // bytes before pieces[0]
	for i, r := range thinned.records {
		from := int(x.start(i))
		for to := records[thinned.start(i):r.end]; len(to) > 0; {
			for skipped+len(pieces[0]) <= from {
				skipped += len(pieces[0])
				pieces = pieces[1:]
			}
			n := copy(to, pieces[0][from-skipped:])
			to = to[n:]
			from += n
		}
	}
	return records, thinned
}

// Like returns a copy of the index that lacks the same records as a thinned one of the same chunk.
func (x *Index) Like(thinned *Index) *Index {
	like := *x
	like.records = slices.Clone(x.records)
	for i := range like.records {
		like.records[i].end = thinned.records[i].end
	}
	return &like
}
