// Package pace sizes the responses to a consumer of lanes by the time that it takes to consume them.
//
// A member gives a lane back only between two polls, and a poll grows with the backlog. With responses of about a second's work, a lane
// with a slow key can be halved and moved within seconds.
package pace

import (
	"slices"
	"time"
)

// Bounds on the records of one response.
const (
	MinRecords   = 8
	firstRecords = 16
	maxRecords   = 1 << 24
)

const (
	// slow is the time for one response above which the next is smaller. Below half of it, the next may be twice as large.
	slow = time.Second
	// instant is the time for one response below which the next may be four times as large, if all recent ones were as fast.
	instant = 100 * time.Millisecond
	// maxOverhead bounds the time that is attributed to a poll as such, rather than to its records.
	maxOverhead = 5 * time.Second
	// samples is the number of responses that count as recent.
	samples = 8
)

// Pace is the limit on the records of the responses on one connection. The zero value is that of a new connection. It is for one
// goroutine.
type Pace struct {
	limit int // 0: firstRecords

	// Of the last response:
	sent    time.Time
	records int // 0: it had none, or has been measured
	cut     bool

	before int   // records of the response that was measured last
	recent times // of the last responses
	least  times // of the last ones that were too small to be shrunk
}

// times are the times that responses took to consume, oldest first.
type times []time.Duration

func (t *times) add(d time.Duration) {
	if len(*t) == samples {
		*t = slices.Delete(*t, 0, 1)
	}
	*t = append(*t, d)
}

func (t *times) upperQuartile() time.Duration {
	if len(*t) == 0 {
		return 0
	}
	var sorted [samples]time.Duration
	n := copy(sorted[:], *t)
	slices.Sort(sorted[:n])
	return sorted[n*3/4]
}

// Sent notes a response with so many records. cut says that the limit has kept further ones out.
func (p *Pace) Sent(records int, cut bool, now time.Time) {
	p.sent, p.records, p.cut = now, records, cut
}

// Limit returns the most records for the response to a fetch that has arrived just now.
func (p *Pace) Limit(now time.Time) int {
	if p.limit == 0 {
		p.limit = firstRecords
	}
	if p.records == 0 {
		return p.limit
	}
	took := now.Sub(p.sent)
	p.recent.add(took)
	if took < p.least.upperQuartile()/4 {
		p.least = p.least[:0] // they were slow for their records, then
	}
	if max(p.records, p.before) <= firstRecords {
		p.least.add(took)
	}
	// An application may spend seconds on each poll, however small, as one does that flushes to a database. Smaller responses would
	// only starve it, so that overhead is tolerated.
	overhead := min(p.least.upperQuartile(), maxOverhead)
	switch tolerated := max(slow, overhead+overhead/2); {
	case took > tolerated:
		// A client that prefetches has worked on the response before the last.
		fitting := float64(max(p.records, p.before)) * float64(tolerated) / float64(took)
		p.limit = max(MinRecords, min(p.limit, int(fitting/2)))
	case !p.cut: // the response says nothing about a larger one
	case slices.Max(p.recent) < instant:
		p.limit = min(4*p.limit, maxRecords)
	case p.records > 3*p.before/2: // a client that prefetches has yet to show its time for this size
	case took < slow/2, took < overhead+overhead/4, len(p.recent) == samples && took < slices.Min(p.recent)*5/4: // or is it all overhead?
		p.limit = min(2*p.limit, maxRecords)
	}
	p.before, p.records = p.records, 0
	return p.limit
}
