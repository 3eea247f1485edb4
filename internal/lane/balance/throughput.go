package balance

import (
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// A measurement of a [Throughput] spans at least throughputSpan and throughputCommits commit intervals. It may miss one commit.
	throughputSpan    = 25 * time.Second
	throughputCommits = 5
)

// Throughput measures how many records a second a group commits. Each partition counts with its fastest range, so the figure errs upward.
// The zero value knows nothing.
type Throughput[K comparable] struct {
	// Rate is the last measurement, and Members the size of the group throughout it. Rate is 0 if there is none.
	Rate    float64
	Members int

	since time.Duration
	from  map[K]keyrange.Frontier
}

// Note takes the size of the group and its commit interval. committed returns a copy of its progress, and is called only now and then.
func (t *Throughput[K]) Note(now time.Duration, members int, interval time.Duration, committed func() map[K]keyrange.Frontier) {
	span := now - t.since
	if members == t.Members && t.from != nil && span < max(throughputSpan, throughputCommits*interval) {
		return
	}
	from, to := t.from, committed()
	if members != t.Members {
		from = nil
	}
	*t = Throughput[K]{Members: members, since: now, from: to}
	var records int64
	for key, f := range to { // the order is not seen: it is a sum
		before, known := from[key]
		if !known {
			return
		}
		var most int64
		for r, at := range f.All() {
			low, _ := before.Low(r)
			most = max(most, at.Offset-low.Offset)
		}
		records += most
	}
	if records > 0 {
		t.Rate = float64(records) / span.Seconds()
	}
}
