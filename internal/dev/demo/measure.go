package demo

import (
	"slices"
	"time"
)

// speed is how fast a backlog was processed.
type speed struct {
	records  int           // the size of the backlog
	from, to time.Duration // the window in which all workers were busy
	inWindow int           // records that were processed in the window
	overall  time.Duration // from the first record to the last
	heaviest float64       // the part of the backlog that the busiest worker processed
}

// perSecond returns the rate while all workers were busy.
func (s speed) perSecond() float64 { return rate(s.inWindow, s.to-s.from) }

// overallPerSecond returns the rate up to the last record, including the time in which some workers were idle.
func (s speed) overallPerSecond() float64 { return rate(s.records, s.overall) }

func rate(n int, in time.Duration) float64 {
	if in <= 0 {
		return 0
	}
	return float64(n) / in.Seconds()
}

// speedOf measures the runs of a backlog that the workers have shared. The window begins when the last worker
// has begun, and ends when the first one has ended.
func speedOf(runs []run, workers []string) speed {
	type span struct {
		from, to time.Duration
		n        int
	}
	spans := map[string]*span{}
	s := speed{}
	var from, to time.Duration
	first := true
	for i := range runs {
		r := &runs[i]
		if !r.done {
			continue
		}
		w := spans[r.worker]
		if w == nil {
			w = &span{from: r.begin.at}
			spans[r.worker] = w
		}
		w.from, w.to = min(w.from, r.begin.at), max(w.to, r.end.at)
		w.n++
		if first || r.begin.at < from {
			from = r.begin.at
		}
		first = false
		to = max(to, r.end.at)
		s.records++
	}
	s.overall = to - from
	for _, name := range workers {
		w := spans[name]
		if w == nil {
			return s // the worker had no records, so there is no window
		}
		from, to = max(from, w.from), min(to, w.to)
		s.heaviest = max(s.heaviest, float64(w.n)/float64(s.records))
	}
	if from < to {
		s.from, s.to, s.inWindow = from, to, ended(runs, from, to)
	}
	return s
}

// within returns the speed in the overlap of the windows of s and o.
func (s speed) within(runs []run, o speed) speed {
	s.from, s.to = max(s.from, o.from), min(s.to, o.to)
	s.inWindow = ended(runs, s.from, s.to)
	return s
}

// ended counts the records that were processed from one time to another.
func ended(runs []run, from, to time.Duration) int {
	n := 0
	for i := range runs {
		if r := &runs[i]; r.done && from < r.end.at && r.end.at <= to {
			n++
		}
	}
	return n
}

// delays are from when a record was sent to when it was first processed.
type delays struct{ sorted []time.Duration }

// delaysOf measures the records that were sent from one time to another and that are picked.
func delaysOf(records []record, runs []run, from, to time.Duration, pick func(key string) bool) delays {
	first := make(map[int64]time.Duration)
	for i := range runs {
		r := &runs[i]
		if !r.done || r.offset >= int64(len(records)) {
			continue
		}
		if at, ok := first[r.offset]; !ok || r.end.at < at {
			first[r.offset] = r.end.at
		}
	}
	var d delays
	for offset, r := range records {
		if at, ok := first[int64(offset)]; ok && from <= r.at && r.at < to && pick(r.key) {
			d.sorted = append(d.sorted, at-r.at)
		}
	}
	slices.Sort(d.sorted)
	return d
}

// worst returns the longest delay; 0 if there is none.
func (d delays) worst() time.Duration { return d.at(1) }

// at returns the delay that the given part of the records did not exceed.
func (d delays) at(part float64) time.Duration {
	if len(d.sorted) == 0 {
		return 0
	}
	return d.sorted[min(len(d.sorted)-1, int(part*float64(len(d.sorted))))]
}
