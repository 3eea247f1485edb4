package evidence

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
)

// Subscriptions is the evidence in the store of a foreign-key join, beside its [Fit].
type Subscriptions struct {
	Primary, Foreign Sketch
	Inner            bool // the join is no left join
}

// addSubscription needs no samples. An entry lies where its record of the registration topic was, whichever partitioner has put that there.
func (s *Examination) addSubscription(r *kgo.Record) {
	f, tasks := s.Fits[layout.Subscriptions], int32(len(s.Partitions))
	foreign, primary, ok := fkjoin.SplitKey(r.Key)
	value, known := fkjoin.Parse(r.Value)
	if !ok || r.Value != nil && (!known || !bytes.Equal(value.PrimaryKey, primary)) {
		f.Malformed.Add(r)
		return
	}
	if layout.DefaultPartition(foreign, tasks) != r.Partition {
		f.Pinned = true
		if !s.Pinning.Divides(tasks) || s.Pinning.Task(r, foreign, tasks) != r.Partition {
			f.astray.Add(r)
		}
	}
	if r.Value != nil {
		s.Join.Primary.Add(primary)
		s.Join.Foreign.Add(foreign)
		s.Join.Inner = s.Join.Inner || value.Inner
	}
}

// SharesBytes reports whether other has one of the keys of s, in the same spelling.
func (s *Sketch) SharesBytes(other *Sketch) bool {
	for hash, spellings := range s.keys {
		if slices.ContainsFunc(spellings, func(own spelling) bool { return hasSpelling(other.keys[hash], own.hash) }) {
			return true
		}
	}
	return false
}
