// Package pace sizes the responses to a consumer of lanes by the time that it takes to consume them. A member gives a lane back only
// between two polls, and a poll grows with the backlog. With responses of about a second's work, a lane can be moved within seconds.
//
// The only evidence is the time from a response to the next fetch. For a consumer that needs 30 ms for a record, the steps are:
//
//  1. The opening sends two single records (opening.go). Had one taken seconds, the consumer would be presumed to have an *overhead*: a
//     cost for each response whatever its size, as a bulk insert has. It would get full responses at once.
//  2. The next response has 16 records. The limit doubles while a response takes under half a second, so it settles at 32.
//  3. Now and then a trial sends four times as many (trial.go). That takes four times as long, so there is no smaller overhead either.
//
// The invariant is that pacing costs a consumer little throughput: responses grow until an overhead is an eighth of their time.
package pace

import (
	"slices"
	"time"
)

// Bounds on the records of one response.
const (
	minRecords   = 8
	firstRecords = 16
	maxRecords   = 1 << 24
)

const (
	// slow is the time for one response above which the next is smaller. Below half of it, the next may be twice as large.
	slow = time.Second
	// instant is the time for one response below which the next may be four times as large, if all recent ones were as fast.
	instant = 100 * time.Millisecond
	// A client that fetches again so soon may only be filling its queue, from which it takes a response lane by lane. So the limit for
	// several lanes then grows by only one part in queueShare, and no lane gets further ahead than that part of the queue.
	queueShare = 16
	// samples is the number of responses that count as recent.
	samples = 8
	// overheadShare is the multiple of its overhead that a response may take.
	overheadShare = 8
	// minOverhead is the overhead that responses of the time slow make up for.
	minOverhead = slow / overheadShare
	// overheadLife is the number of limited responses after which the overhead is measured again: large responses do not show that it has gone.
	overheadLife = 32
)

// Limit bounds the records of a response. Both fields are positive.
type Limit struct{ Total, PerLane int }

// Unlimited returns the limit of a connection that is not paced.
func Unlimited() Limit { return Limit{Total: maxRecords, PerLane: maxRecords} }

// Pace is the limit on the records of the responses on one connection. The zero value is that of a new connection. It is for one
// goroutine.
type Pace struct {
	limit int // 0: firstRecords
	lanes int // that share it

	// Of the last response:
	sent    time.Time
	records int // 0: it had none, or has been measured
	limited bool

	// before has the records of the response that was measured last. A client that prefetches spends its time on that one.
	before     int
	beforeSent time.Time
	recent     []time.Duration // the times of the last responses, oldest first

	opening      opening
	trial        trial
	overhead     time.Duration // of a response, whatever its size; 0, or at least minOverhead
	overheadLeft int           // limited responses until it is forgotten
}

// Sent notes a response with so many records. limited says that the limit has kept further ones out.
func (p *Pace) Sent(records int, limited bool, now time.Time) {
	p.sent = now
	p.records = records
	p.limited = limited
}

// Limit returns the limit for the response to a fetch that has arrived just now, which so many lanes share; at least 1.
func (p *Pace) Limit(now time.Time, lanes int) Limit {
	if p.limit == 0 {
		p.limit = firstRecords
	}
	p.lanes = lanes
	switch {
	case p.opening.running():
		p.open(now.Sub(p.sent))
	case p.records > 0 && p.opening.presumed:
		p.checkPresumption(now.Sub(p.sent), now.Sub(p.beforeSent))
	case p.records > 0:
		p.measure(now.Sub(p.sent))
	}
	if p.records > 0 {
		p.before, p.beforeSent = p.records, p.sent
		p.records = 0
	}
	if p.opening.running() || p.opening.rechecks > 0 {
		return Limit{Total: 1, PerLane: 1}
	}
	if p.overhead > 0 { // it may be paid for each lane of a response, so the lanes take turns
		return Limit{Total: p.limit, PerLane: p.limit}
	}
	factor := p.trial.factor()
	return Limit{Total: factor * p.limit, PerLane: factor * max(minRecords, (p.limit+lanes-1)/lanes)}
}

// Overhead returns the consumer's time for a response whatever its size; 0 unless small responses would slow it down.
func (p *Pace) Overhead() time.Duration { return p.overhead }

// Restart is for a further lane. Its backlog may be that of a slow key, of which one large response would take minutes.
func (p *Pace) Restart() {
	if p.opening.running() { // the time since the last response includes a rebalance
		p.opening = opening{}
	}
	if p.overhead == 0 && !p.trial.running() {
		p.limit = min(p.limit, firstRecords)
		p.records = 0
	}
}

// measure takes the time from the last response to the next fetch.
func (p *Pace) measure(took time.Duration) {
	if len(p.recent) == samples {
		p.recent = slices.Delete(p.recent, 0, 1)
	}
	p.recent = append(p.recent, took)
	if p.trial.running() {
		p.overhead = p.trial.measure(p.records, took)
		if p.overhead > 0 {
			p.overheadLeft = overheadLife
			p.limit = min(trialFactor*trialFactor*p.limit, maxRecords)
		}
		return
	}
	if overhead := p.opening.smallOverhead(p.before, p.recent); overhead > 0 {
		p.overhead, p.overheadLeft = overhead, overheadLife
		p.limit = trialFactor * trialFactor * firstRecords
		return
	}
	if p.wasIdle() {
		return
	}
	if !p.opening.presumed {
		p.ageOverhead(took)
	}
	limit := min(max(p.resized(took), minRecords), maxRecords)
	if p.overhead == 0 {
		steady := p.limited && limit == p.limit && 4*p.before <= 5*p.records
		p.trial.consider(steady, p.records, p.recent)
	}
	p.limit = limit
}

// wasIdle reports whether only the last response has shown none of a known overhead. A client that prefetches takes its first one after a
// rebalance or a pause at once.
func (p *Pace) wasIdle() bool {
	n := len(p.recent)
	return n > 1 && p.recent[n-1] < p.overhead/2 && p.recent[n-2] >= p.overhead/2
}

func (p *Pace) ageOverhead(took time.Duration) {
	if p.limited {
		p.overheadLeft--
	}
	p.overhead = min(p.overhead, took)
	if p.overhead < minOverhead || p.overheadLeft <= 0 {
		p.overhead = 0
	}
}

// resized returns the limit that follows a response.
func (p *Pace) resized(took time.Duration) int {
	tolerated := max(slow, overheadShare*p.overhead)
	switch {
	case took > tolerated:
		fitting := float64(max(p.records, p.before)) * float64(tolerated) / float64(took)
		return min(p.limit, int(fitting/2))
	case !p.limited: // the response says nothing about a larger one
	case took < p.overhead+p.overhead/4:
		return overheadShare * p.limit
	case p.lanes > 1 && slices.Min(p.recent) < instant && took < tolerated/2:
		return p.limit + max(p.limit/queueShare, 1)
	case slices.Max(p.recent) < instant:
		return 4 * p.limit
	case p.records > 3*p.before/2: // a client that prefetches has yet to show its time for this size
	case took < tolerated/2:
		return 2 * p.limit
	}
	return p.limit
}
