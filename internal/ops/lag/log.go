package lag

import (
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/order"
)

const (
	maxSamples       = 128  // of one log
	maxSampleRecords = 4096 // less when memory is short; see [Meter.sweep]
	// compactedMaxAge is when a sample of a compacted log is read again.
	compactedMaxAge = time.Minute
)

// logState is all that a meter knows of a real partition.
type logState struct {
	generation uint64    // of the log from which the samples and searches were read; see [watch.Bounds]
	silent     bool      // its bounds were unknown in the last measurement
	compacted  bool      // it may be
	samples    []*sample // ascending and disjoint
	searches   map[searchKey]*search
	// headerRules are the rules by a header that a group has had. Each sample has their slots. The list is only replaced.
	headerRules []order.Rule

	bytesPerOffset float64 // in the last response; 0: there was none
	lastRead, used time.Time
	lateReads      int       // see [Meter]
	retryAt        time.Time // after a read that failed
}

// search finds the timestamp of the oldest selected record from an offset on, which the cursor loop does not know. It outlives the
// samples that it has passed.
type search struct {
	next      int64 // there is no such record before it
	found     bool  // there is one at next
	timestamp int64 // of that record
	reads     int   // that it has passed without a result
	read      time.Time
	used      time.Time
}

type searchKey struct {
	filter
	from int64
}

// advance continues a search through a sample, if that has its next offset.
func (f *search) advance(sel filter, s *sample) {
	if f.found || f.next < s.first || f.next >= s.next {
		return
	}
	if r := s.oldest(sel, f.next); r != nil {
		f.next = r.offset
		f.found = true
		f.timestamp = r.timestamp
		f.read = s.read
	} else {
		f.next = s.next
	}
}

// after returns the index of the first sample that ends after an offset.
func (l *logState) after(offset int64) int {
	return sort.Search(len(l.samples), func(i int) bool { return l.samples[i].next > offset })
}

// outdated reports whether compaction may have removed records since they were read.
func (l *logState) outdated(read, now time.Time) bool {
	return l.compacted && now.Sub(read) > compactedMaxAge
}

// findOldest continues a search through the samples, and through one that is not stored yet, which may be nil.
func (l *logState) findOldest(key searchKey, fresh *sample, now time.Time) search {
	f := l.searches[key]
	if f == nil {
		f = &search{next: key.from}
	}
	f.used, f.found = now, f.found && !l.outdated(f.read, now)
	if before := f.next; fresh != nil {
		f.advance(key.filter, fresh)
		if !f.found && f.next > before {
			f.reads++
		}
	}
	for i := l.after(f.next); !f.found && i < len(l.samples) && l.samples[i].first <= f.next; i++ {
		f.advance(key.filter, l.samples[i])
	}
	if f.found || f.next > key.from {
		if l.searches == nil {
			l.searches = make(map[searchKey]*search)
		}
		l.searches[key] = f
	}
	return *f
}

// sampleBy makes sure that all samples have the slots of a rule. They keep no headers, so those before a rule's first use are dropped.
func (l *logState) sampleBy(rule order.Rule) {
	if rule.By == order.Header && !slices.Contains(l.headerRules, rule) {
		l.headerRules, l.samples = append(slices.Clip(l.headerRules), rule), nil
	}
}

// store keeps up to limit records of a sample, from its first offset that no current sample has.
func (l *logState) store(s *sample, limit int) {
	l.samples = slices.DeleteFunc(l.samples, func(old *sample) bool {
		return old.first < s.next && s.first < old.next && l.outdated(old.read, s.read)
	})
	first := s.first
	next := s.next
	i := l.after(s.first)
	for ; i < len(l.samples) && l.samples[i].first <= first; i++ {
		first = l.samples[i].next
	}
	if i < len(l.samples) {
		next = min(next, l.samples[i].first)
	}
	if first >= next {
		return
	}
	s.clip(first, next, limit)
	if s.first == s.next {
		return
	}
	// A log that grows slowly would otherwise have a sample for each record.
	if i > 0 && l.samples[i-1].next == s.first && len(l.samples[i-1].records)+len(s.records) <= limit {
		before := l.samples[i-1]
		before.next = s.next
		before.records = slices.Concat(before.records, s.records)
		for rule, slots := range s.byHeader {
			before.byHeader[rule] = slices.Concat(before.byHeader[rule], slots)
		}
		before.sorted = nil
		before.used = s.used
		before.hasAborted = before.hasAborted || s.hasAborted
		return
	}
	l.samples = slices.Insert(l.samples, i, s)
	if len(l.samples) > maxSamples {
		l.dropClosest()
	}
}

// dropClosest drops the sample whose neighbours are closest to each other.
func (l *logState) dropClosest() {
	distance := func(i int) int64 { return l.samples[i+1].first - l.samples[i-1].next }
	closest := 1
	for i := 2; i < len(l.samples)-1; i++ {
		if distance(i) < distance(closest) {
			closest = i
		}
	}
	l.samples = slices.Delete(l.samples, closest, closest+1)
}

// forgetUnused drops the samples and searches that were last used before a time.
func (l *logState) forgetUnused(before time.Time) {
	l.samples = slices.DeleteFunc(l.samples, func(s *sample) bool { return s.used.Before(before) })
	maps.DeleteFunc(l.searches, func(_ searchKey, f *search) bool { return f.used.Before(before) })
}
