package mover

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A trace is the result of looking for the record keys of a store's entries in some samples. Tombstones do not count.
type trace struct {
	found, crossed int64 // see [samples.lookUp]
	missing        tally
	unexplained    tally // missing, although the samples have the records of the entry's time
	// matched entries have the key and the timestamp of one record. unmatched ones do not, although no record of their time is gone.
	matched, unmatched int64
}

func (t *trace) add(r *kgo.Record, hash uint64, timestamp int64, in samples) {
	record := hashRecord(hash, timestamp)
	switch {
	case slices.ContainsFunc(in, func(s *sample) bool { return s.has(record) }):
		t.matched++
	case !slices.ContainsFunc(in, func(s *sample) bool { return s.lacks(timestamp) }):
		t.unmatched++
	}
	switch known, crossed := in.lookUp(hash, timestamp); {
	case !known:
		t.missing.add(r)
		if in.cover(timestamp) {
			t.unexplained.add(r)
		}
	case crossed:
		t.found++
		t.crossed++
	default:
		t.found++
	}
}

func (t *trace) example() string { return cmp.Or(t.unexplained.first, t.missing.first) }

// contradicts reports whether neither retention nor compaction can explain the keys that are missing.
func (t *trace) contradicts(in samples) bool {
	whole := !slices.ContainsFunc(in, func(s *sample) bool { return !s.whole() })
	gaps := slices.ContainsFunc(in, func(s *sample) bool { return s.gaps })
	switch {
	case in.processed() == 0 && t.unexplained.n == 0:
		return false
	case t.found > 0:
		return whole && !gaps && t.unexplained.n > 0
	case whole:
		return t.missing.n > 0
	}
	return t.unexplained.n >= fewKeys && in.processed() >= fewKeys
}
