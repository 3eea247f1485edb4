package krframe

import "encoding/binary"

const refusedSize = 2 + 2

// AppendCommitResult appends the frame of f to dst. It panics if f exceeds the bounds of this package, and does not otherwise validate
// f.
func AppendCommitResult(dst []byte, f *CommitResult) []byte {
	b := appendHeader(dst, KindCommitResult)
	b = appendCount(b, len(f.Refused), MaxRanges, "refused ranges")
	for _, g := range f.Refused {
		b = binary.BigEndian.AppendUint16(b, g.Index)
		b = binary.BigEndian.AppendUint16(b, uint16(g.Code))
	}
	return appendNoTags(b)
}

// ParseCommitResult parses b as exactly one frame. The result shares no memory with b. The error wraps [ErrFrame] and, if the frame
// names another hash, [ErrHashID].
func ParseCommitResult(b []byte) (*CommitResult, error) {
	r := open(b, KindCommitResult)
	n := r.count(MaxRanges, refusedSize, "refused ranges")
	f := &CommitResult{Refused: make([]RefusedRange, 0, n)}
	for prev := -1; n > 0 && r.err == nil; n-- {
		at := r.at
		g := RefusedRange{Index: r.u16("a refused range"), Code: int16(r.u16("an error code"))}
		switch {
		case int(g.Index) >= MaxRanges:
			r.fail(at, "the refused range has the index %d, the greatest is %d", g.Index, MaxRanges-1)
		case int(g.Index) <= prev:
			r.fail(at, "the refused range %d is not above the one before it", g.Index)
		case g.Code == 0:
			r.fail(at+2, "the refused range %d has no error code", g.Index)
		}
		prev = int(g.Index)
		f.Refused = append(f.Refused, g)
	}
	if err := r.close(nil); err != nil {
		return nil, err
	}
	return f, nil
}
