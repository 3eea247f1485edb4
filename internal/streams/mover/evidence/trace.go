package evidence

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A Trace is the result of looking for the record keys of a store's entries in some samples. Tombstones do not count.
type Trace struct {
	Found, Crossed int64 // see [Samples.lookUp]
	missing        Tally
	Unexplained    Tally // missing, although the samples have the records of the entry's time
}

func (t *Trace) add(r *kgo.Record, hash uint64, timestamp int64, in Samples) {
	switch known, crossed := in.lookUp(hash, timestamp); {
	case !known:
		t.missing.Add(r)
		if in.cover(timestamp) {
			t.Unexplained.Add(r)
		}
	case crossed:
		t.Found++
		t.Crossed++
	default:
		t.Found++
	}
}

// Example describes an entry whose record key is missing.
func (t *Trace) Example() string { return cmp.Or(t.Unexplained.First, t.missing.First) }

// Contradicts reports whether neither retention nor compaction can explain the keys that are missing.
func (t *Trace) Contradicts(in Samples) bool {
	whole := !slices.ContainsFunc(in, func(s *Sample) bool { return !s.Whole() })
	gaps := slices.ContainsFunc(in, func(s *Sample) bool { return s.gaps })
	switch {
	case in.processed() == 0 && t.Unexplained.N == 0:
		return false
	case t.Found > 0:
		return whole && !gaps && t.Unexplained.N > 0
	case whole:
		return t.missing.N > 0
	}
	return t.Unexplained.N >= FewKeys && in.processed() >= FewKeys
}
