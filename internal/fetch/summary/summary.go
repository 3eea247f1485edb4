package summary

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// Key names a real partition as one rule divides it, for readers of one isolation level.
type Key struct {
	fetch.Log
	Rule      fetch.Rule
	Committed bool // read_committed: aborted records do not count
}

// Span is the offsets from From up to, but not including, To.
type Span struct{ From, To int64 }

// Run is successive records of one bucket.
type Run struct {
	First, Last int64 // offsets of records
	Gap         int64 // at most so many offsets lie between two successive records
}

// Bucket summarises one bucket: within [Summary.Read], from the offset From on, all its records lie in Runs.
type Bucket struct {
	From int64
	Runs []Run // ascending and disjoint
}

// Summary describes the parts of a log that daemons have read.
type Summary struct {
	Key
	// Epoch is the leader epoch whose log this describes; the log of a later one may differ, see [Summary.Truncate].
	Epoch int32
	// BatchEpoch is the leader epoch under which the last batch of Read was written.
	BatchEpoch int32
	LogStart   int64
	// AbortedEnd is the offset after the last aborted batch that was left out; from there on both isolation levels see the same.
	AbortedEnd int64
	// AbortsBelow lies above the markers that have aborted those batches.
	AbortsBelow int64
	Read        []Span   // ascending, neither overlapping nor adjacent
	Buckets     []Bucket // by index
}

// maxSpans bounds [Summary.Read]; the lowest span is forgotten first.
const maxSpans = 8

// maxRuns bounds the runs of a bucket, so that a summary has about a thousand in all.
func (k *Key) maxRuns() int { return min(max(1024/int(k.Rule.Factor), 3), 16) }

// New returns the summary of a log of which nothing has been read.
func New(k Key, epoch int32) *Summary {
	return &Summary{Key: k, Epoch: epoch, BatchEpoch: -1, Buckets: make([]Bucket, k.Rule.Factor)}
}

// Clone returns a copy that shares no memory.
func (s *Summary) Clone() *Summary {
	c := *s
	c.Read, c.Buckets = slices.Clone(s.Read), slices.Clone(s.Buckets)
	for i := range c.Buckets {
		c.Buckets[i].Runs = slices.Clone(c.Buckets[i].Runs)
	}
	return &c
}

// Equal reports whether two summaries say the same.
func (s *Summary) Equal(o *Summary) bool {
	return s.Key == o.Key && s.Epoch == o.Epoch && s.BatchEpoch == o.BatchEpoch && s.LogStart == o.LogStart &&
		s.AbortedEnd == o.AbortedEnd && s.AbortsBelow == o.AbortsBelow && slices.Equal(s.Read, o.Read) &&
		slices.EqualFunc(s.Buckets, o.Buckets, func(a, b Bucket) bool { return a.From == b.From && slices.Equal(a.Runs, b.Runs) })
}

// End returns the offset after the last one that was read; 0 if none was.
func (s *Summary) End() int64 {
	if len(s.Read) == 0 {
		return 0
	}
	return s.Read[len(s.Read)-1].To
}

// AddRead notes that offsets were read, the last of them in a batch of the given leader epoch. [Summary.AddRun] must be called for all
// their records.
func (s *Summary) AddRead(read Span, batchEpoch int32) {
	if read.From >= read.To {
		return
	}
	if read.To >= s.End() {
		s.BatchEpoch = batchEpoch
	}
	s.Read = addSpan(s.Read, read)
	if len(s.Read) > maxSpans {
		s.Read = slices.Delete(s.Read, 0, 1)
	}
}

func addSpan(spans []Span, add Span) []Span {
	i := 0
	for i < len(spans) && spans[i].To < add.From {
		i++
	}
	j := i
	for ; j < len(spans) && spans[j].From <= add.To; j++ {
		add = Span{min(add.From, spans[j].From), max(add.To, spans[j].To)}
	}
	return slices.Replace(spans, i, j, add)
}

// AddRun notes records of a bucket. At the bound the two closest runs become one: the longest gaps are those in which the
// start of the log is likely to lie one day.
func (s *Summary) AddRun(bucket int32, r Run) {
	runs := addRun(s.Buckets[bucket].Runs, r)
	if len(runs) > s.maxRuns() {
		closest := 1
		for i := 2; i < len(runs); i++ {
			if runs[i].First-runs[i-1].Last < runs[closest].First-runs[closest-1].Last {
				closest = i
			}
		}
		runs = slices.Replace(runs, closest-1, closest+1, join(runs[closest-1], runs[closest]))
	}
	s.Buckets[bucket].Runs = runs
}

func addRun(runs []Run, add Run) []Run {
	j := len(runs) // from the end, where a log grows
	for j > 0 && runs[j-1].First > add.Last+1 {
		j--
	}
	i := j
	for ; i > 0 && runs[i-1].Last+1 >= add.First; i-- {
		add = join(add, runs[i-1])
	}
	return slices.Replace(runs, i, j, add)
}

func join(a, b Run) Run {
	between := max(a.First, b.First) - min(a.Last, b.Last) - 1
	return Run{First: min(a.First, b.First), Last: max(a.Last, b.Last), Gap: max(a.Gap, b.Gap, between)}
}

// Trim notes the log start offset. Of the records below it only the last one matters any more, so their runs become one.
func (s *Summary) Trim(logStart int64) {
	s.LogStart = max(s.LogStart, logStart)
	for i := range s.Buckets {
		runs := s.Buckets[i].Runs
		for len(runs) > 1 && runs[1].Last < s.LogStart {
			runs = slices.Replace(runs, 0, 2, join(runs[0], runs[1]))
		}
		s.Buckets[i].Runs = runs
	}
}

// Merge adds another summary of the same key and epoch.
func (s *Summary) Merge(o *Summary) {
	for _, read := range o.Read {
		s.AddRead(read, o.BatchEpoch)
	}
	for i := range o.Buckets {
		s.Buckets[i].From = max(s.Buckets[i].From, o.Buckets[i].From)
		for _, r := range o.Buckets[i].Runs {
			s.AddRun(int32(i), r)
		}
	}
	s.AbortedEnd, s.AbortsBelow = max(s.AbortedEnd, o.AbortedEnd), max(s.AbortsBelow, o.AbortsBelow)
	s.Trim(o.LogStart)
}

// Truncate makes the summary one of a later leader epoch, whose log is known to be the same below the offset end only.
func (s *Summary) Truncate(epoch int32, end int64) {
	s.Epoch = epoch
	s.LogStart = min(s.LogStart, end)
	s.AbortedEnd = min(s.AbortedEnd, end)
	from := int64(0)
	if end < s.AbortsBelow { // a transaction whose abort marker is gone may commit, so its offsets count as not read
		s.AbortsBelow, from = end, s.AbortedEnd
	}
	end = min(end, s.End()) // runs beyond that may be of a later epoch than BatchEpoch, by which end was found
	for i, read := range s.Read {
		s.Read[i] = Span{max(read.From, from), min(read.To, end)}
	}
	s.Read = slices.DeleteFunc(s.Read, func(read Span) bool { return read.From >= read.To })
	for i := range s.Buckets {
		bucket := &s.Buckets[i]
		bucket.From = min(bucket.From, end)
		bucket.Runs = slices.DeleteFunc(bucket.Runs, func(r Run) bool { return r.First >= end })
		if n := len(bucket.Runs); n > 0 && bucket.Runs[n-1].Last >= end {
			first := bucket.Runs[n-1].First // the only record of the run whose offset is still known
			bucket.From, bucket.Runs[n-1] = end, Run{First: first, Last: first}
		}
	}
}

// Verdict says whether a bucket had records at some offsets.
type Verdict int

// The verdicts.
const (
	Unknown Verdict = iota
	Empty
	HasRecords
)

// Judge reports whether readers of an isolation level had records of a bucket in a span. The summaries are of one log, rule and epoch,
// and of either isolation level.
func Judge(summaries []*Summary, committed bool, bucket int32, span Span) Verdict {
	var read []Span
	for _, s := range summaries {
		certain, possible := s.Buckets[bucket].has(span)
		if certain && (s.Committed || !committed) { // else the records may be aborted ones
			return HasRecords
		}
		if possible {
			continue
		}
		from := s.Buckets[bucket].From
		if !committed {
			from = max(from, s.AbortedEnd)
		}
		for _, r := range s.Read {
			r.From = max(r.From, from)
			if r.From < r.To {
				read = addSpan(read, r)
			}
		}
	}
	if slices.ContainsFunc(read, func(r Span) bool { return r.From <= span.From && span.To <= r.To }) {
		return Empty
	}
	return Unknown
}

// has reports whether the runs prove a record in a span, and whether they allow one.
func (s *Bucket) has(span Span) (certain, possible bool) {
	for _, r := range s.Runs {
		if r.Last >= span.From && r.First < span.To {
			return r.First >= span.From || r.Last < span.To || span.To-span.From > r.Gap, true
		}
	}
	return false, false
}
