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

// Run is successive records of one virtual partition.
type Run struct {
	First, Last int64 // offsets of records
	Gap         int64 // at most so many offsets lie between two successive records
}

// Sub is what is known of one virtual partition: within [Summary.Read], from the offset From on, all its records lie in Runs.
type Sub struct {
	From int64
	Runs []Run // ascending and disjoint
}

// Summary is what daemons have read of a log.
type Summary struct {
	Key
	// Epoch is the leader epoch whose log this describes; the log of a later one may differ, see [Summary.Truncate].
	Epoch int32
	// BatchEpoch is the leader epoch under which the last batch of Read was written.
	BatchEpoch int32
	LogStart   int64
	// AbortedEnd is the offset behind the last aborted batch that was left out; from there on both isolation levels see the same.
	AbortedEnd int64
	// AbortsBelow lies above the markers that have aborted those batches.
	AbortsBelow int64
	Read        []Span // ascending, neither overlapping nor adjacent
	Subs        []Sub  // by sub-index
}

// maxSpans bounds [Summary.Read]; the lowest span is forgotten first.
const maxSpans = 8

// maxRuns bounds the runs of a virtual partition, so that a summary has about a thousand in all.
func (k *Key) maxRuns() int { return min(max(1024/int(k.Rule.Factor), 3), 16) }

// New returns the summary of a log of which nothing has been read.
func New(k Key, epoch int32) *Summary {
	return &Summary{Key: k, Epoch: epoch, BatchEpoch: -1, Subs: make([]Sub, k.Rule.Factor)}
}

// Clone returns a copy that shares no memory.
func (s *Summary) Clone() *Summary {
	c := *s
	c.Read, c.Subs = slices.Clone(s.Read), slices.Clone(s.Subs)
	for i := range c.Subs {
		c.Subs[i].Runs = slices.Clone(c.Subs[i].Runs)
	}
	return &c
}

// Equal tells whether two summaries say the same.
func (s *Summary) Equal(o *Summary) bool {
	return s.Key == o.Key && s.Epoch == o.Epoch && s.BatchEpoch == o.BatchEpoch && s.LogStart == o.LogStart &&
		s.AbortedEnd == o.AbortedEnd && s.AbortsBelow == o.AbortsBelow && slices.Equal(s.Read, o.Read) &&
		slices.EqualFunc(s.Subs, o.Subs, func(a, b Sub) bool { return a.From == b.From && slices.Equal(a.Runs, b.Runs) })
}

// End returns the offset behind the last one that was read; 0 if none was.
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

// AddRun notes records of a virtual partition. At the bound the two closest runs become one: the longest gaps are those in which the
// start of the log is likely to lie one day.
func (s *Summary) AddRun(sub int32, r Run) {
	runs := addRun(s.Subs[sub].Runs, r)
	if len(runs) > s.maxRuns() {
		closest := 1
		for i := 2; i < len(runs); i++ {
			if runs[i].First-runs[i-1].Last < runs[closest].First-runs[closest-1].Last {
				closest = i
			}
		}
		runs = slices.Replace(runs, closest-1, closest+1, join(runs[closest-1], runs[closest]))
	}
	s.Subs[sub].Runs = runs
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
	for i := range s.Subs {
		runs := s.Subs[i].Runs
		for len(runs) > 1 && runs[1].Last < s.LogStart {
			runs = slices.Replace(runs, 0, 2, join(runs[0], runs[1]))
		}
		s.Subs[i].Runs = runs
	}
}

// Merge adds another summary of the same key and epoch.
func (s *Summary) Merge(o *Summary) {
	for _, read := range o.Read {
		s.AddRead(read, o.BatchEpoch)
	}
	for i := range o.Subs {
		s.Subs[i].From = max(s.Subs[i].From, o.Subs[i].From)
		for _, r := range o.Subs[i].Runs {
			s.AddRun(int32(i), r)
		}
	}
	s.AbortedEnd, s.AbortsBelow = max(s.AbortedEnd, o.AbortedEnd), max(s.AbortsBelow, o.AbortsBelow)
	s.Trim(o.LogStart)
}

// Truncate makes the summary one of a later leader epoch, whose log is known to be the same below the offset end only.
func (s *Summary) Truncate(epoch int32, end int64) {
	s.Epoch, s.LogStart, s.AbortedEnd = epoch, min(s.LogStart, end), min(s.AbortedEnd, end)
	if end < s.AbortsBelow { // a transaction whose abort marker is gone may commit
		s.AbortsBelow = end
		for i := range s.Subs {
			s.Subs[i].From = max(s.Subs[i].From, s.AbortedEnd)
		}
	}
	if end >= s.End() {
		return
	}
	s.Read = slices.DeleteFunc(s.Read, func(read Span) bool { return read.From >= end })
	if n := len(s.Read); n > 0 {
		s.Read[n-1].To = min(s.Read[n-1].To, end)
	}
	for i := range s.Subs {
		sub := &s.Subs[i]
		sub.From = min(sub.From, end)
		sub.Runs = slices.DeleteFunc(sub.Runs, func(r Run) bool { return r.First >= end })
		if n := len(sub.Runs); n > 0 && sub.Runs[n-1].Last >= end {
			first := sub.Runs[n-1].First // the only record of the run whose offset is still known
			sub.From, sub.Runs[n-1] = end, Run{First: first, Last: first}
		}
	}
}

// Verdict says whether a virtual partition had records at some offsets.
type Verdict int

// The verdicts.
const (
	Unknown Verdict = iota
	Empty
	HasRecords
)

// Judge tells whether readers of an isolation level had records of a sub-index in a span. The summaries are of one log, rule and epoch,
// and of either isolation level.
func Judge(summaries []*Summary, committed bool, sub int32, span Span) Verdict {
	var read []Span
	for _, s := range summaries {
		certain, possible := s.Subs[sub].has(span)
		if certain && (s.Committed || !committed) { // else the records may be aborted ones
			return HasRecords
		}
		if possible {
			continue
		}
		from := s.Subs[sub].From
		if !committed {
			from = max(from, s.AbortedEnd)
		}
		for _, r := range s.Read {
			if r.From = max(r.From, from); r.From < r.To {
				read = addSpan(read, r)
			}
		}
	}
	if slices.ContainsFunc(read, func(r Span) bool { return r.From <= span.From && span.To <= r.To }) {
		return Empty
	}
	return Unknown
}

// has tells whether the runs prove a record in a span, and whether they allow one.
func (s *Sub) has(span Span) (certain, possible bool) {
	for _, r := range s.Runs {
		if r.Last >= span.From && r.First < span.To {
			return r.First >= span.From || r.Last < span.To || span.To-span.From > r.Gap, true
		}
	}
	return false, false
}
