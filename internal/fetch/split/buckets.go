package split

import "slices"

// sortByBucket is a counting sort of the chunk's records, which keeps the order of their offsets.
func (s *Splitter) sortByBucket() {
	factor := int(s.in.Rule.Factor)
	if factor == 0 {
		return
	}
	s.ends, s.order = slices.Grow(s.ends[:0], factor)[:factor], slices.Grow(s.order[:0], len(s.entries))[:len(s.entries)]
	clear(s.ends)
	for i := range s.entries {
		s.ends[s.entries[i].hash]++
	}
	at := int32(0)
	for bucket, n := range s.ends {
		s.ends[bucket], at = at, at+n
	}
	for i := range s.entries {
		end := &s.ends[s.entries[i].hash]
		s.order[*end] = int32(i)
		*end++
	}
}

// of returns the indexes of a bucket's entries.
func (s *Splitter) of(bucket int32) []int32 {
	if bucket == 0 {
		return s.order[:s.ends[0]]
	}
	return s.order[s.ends[bucket-1]:s.ends[bucket]]
}

// Run is successive records of a bucket.
type Run struct {
	Bucket      int32
	Gap         int32 // at most so many offsets lie between two successive records
	First, Last int64 // offsets of records
}

// maxRuns bounds the runs of one bucket in a chunk.
const maxRuns = 16

// AppendRuns appends runs that contain all records of the chunk, ordered by bucket and offset. They are cut at the longest gaps.
func (s *Splitter) AppendRuns(runs []Run) []Run {
	long := (s.chunk.Next - s.chunk.First) / maxRuns
	var r *Run
	for _, i := range s.order {
		e := &s.entries[i]
		if r == nil || r.Bucket != int32(e.hash) || e.offset-r.Last-1 > long {
			runs = append(runs, Run{Bucket: int32(e.hash), First: e.offset, Last: e.offset})
			r = &runs[len(runs)-1]
		}
		r.Gap, r.Last = max(r.Gap, int32(e.offset-r.Last-1)), e.offset
	}
	return runs
}

// Bucket encodes the chunk's records of one bucket, from an offset on. The result is valid until the next call of a method.
func (s *Splitter) Bucket(bucket int32, from int64, how Encoding) Output {
	return s.BucketOf(s, bucket, from, how)
}

// BucketOf is Bucket for the chunk of another splitter. Several splitters may encode different buckets of one chunk at once.
func (s *Splitter) BucketOf(owner *Splitter, bucket int32, from int64, how Encoding) Output {
	s.encoder.Reset(how)
	for _, i := range owner.of(bucket) {
		if e := &owner.entries[i]; e.offset >= from {
			in := &owner.sources[e.source]
			s.encoder.add(&in.header, e.offset, e.timestamp, in.records[e.start:e.end], int(e.body))
		}
	}
	return s.encoder.Finish()
}
