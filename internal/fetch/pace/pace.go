// Package pace sizes the responses to a consumer of lanes by the time that it takes to consume them. A member gives a lane back only
// between two polls, and a poll grows with the backlog. With responses of about a second's work, a lane can be moved within seconds.
//
// Small responses would slow down a consumer with an *overhead*: a cost for each response whatever its size, as a bulk insert has. The only
// evidence is the time from a response to the next fetch. For a consumer that needs 30 ms for a record, the steps are:
//
//  1. The *opening* sends two single records (opening.go). Had one taken seconds, that would be presumed an overhead, and the consumer
//     would get full responses at once. Had they taken an eighth of a second, a trial would compare them with the next response.
//  2. The next response has 16 records. The limit doubles while a response takes under half a second, so it settles at 32.
//  3. Now and then a *trial* sends four times as many (trial.go). That takes four times as long, so there is no overhead.
//
// Two things are remembered beyond a connection, and both only change the opening: a job skips it (visits.go), and beside a consumer
// without an overhead it needs two slow records (witnesses.go).
//
// The invariants are:
//
//   - Pacing costs a consumer little throughput: responses grow until an overhead is an eighth of their time.
//   - A wrong overhead ends, although large responses cannot refute it. It has a *credit*, from which each response takes the time that
//     the overhead does not explain. When that is spent, the steps begin again.
package pace

import (
	"cmp"
	"slices"
	"time"
)

// Bounds on the records of one response.
const (
	// MinRecords also holds for each lane or partition: with single records, a cost for each of those would look like that of a record.
	MinRecords   = 8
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
	// See Pace.pause.
	pauseShare = 4
	maxPause   = 4 * slow
	// samples is the number of responses that count as recent.
	samples = 8
	// overheadShare is the multiple of its overhead that a response may take.
	overheadShare = 8
	// minOverhead is the overhead that responses of the time slow make up for.
	minOverhead = slow / overheadShare
	// overheadLife is the credit of an overhead that has been tested, in responses that take as long as they may.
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

	opening    opening
	trial      trial
	visit      visit
	classifier classifier

	// pause is the shortest time above slow of a consumer that handles records side by side, which is that of one slow record among many.
	// Smaller responses would hardly shorten it, so it is tolerated pauseShare times.
	pause time.Duration

	overhead time.Duration // 0, or at least minOverhead
	presumed bool          // single records have shown it, not a trial
	credit   time.Duration
}

// Sent notes a response with so many records. limited says that the limit has kept further ones out.
func (p *Pace) Sent(records int, limited bool, now time.Time) {
	p.sent = now
	p.records = records
	p.limited = limited
	p.classifier.noteResponse(records, limited, now)
	if records > 0 {
		p.visit.responses++
	}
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
	case p.records > 0:
		p.measure(now.Sub(p.sent))
	}
	if p.records > 0 {
		p.before, p.beforeSent = p.records, p.sent
		p.records = 0
	}
	if p.opening.running() {
		return Limit{Total: 1, PerLane: 1}
	}
	if p.overhead > 0 { // it may be paid for each lane of a response, so the lanes take turns
		return Limit{Total: p.limit, PerLane: p.limit}
	}
	limit := p.limit
	switch p.trial.state {
	case enlarged:
		limit = max(firstRecords, trialFactor*p.trial.base.records)
	case trailing:
		limit = p.trial.base.records
	case waiting:
	}
	return Limit{Total: limit, PerLane: max(MinRecords, (limit+lanes-1)/lanes)}
}

// NeedsFull reports whether a short response would cost the consumer as much as a full one: it has an overhead, or is a job.
func (p *Pace) NeedsFull() bool { return p.overhead > 0 || p.visit.continues && p.visit.responses == 0 }

// Overhead returns the consumer's time for a response whatever its size; 0 unless small responses would slow it down.
func (p *Pace) Overhead() time.Duration { return p.overhead }

// Restart is for a further lane. Its backlog may be that of a slow key, of which one large response would take minutes.
func (p *Pace) Restart() {
	if p.opening.running() { // the time since the last response includes a rebalance
		p.opening.measured = 0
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
		if overhead := p.trial.measure(p.records, took); overhead > 0 {
			p.setOverhead(overhead, min(trialFactor*trialFactor*max(p.limit, firstRecords), maxRecords))
		}
		return
	}
	if p.overhead > 0 {
		p.checkOverhead(took)
	}
	if took < p.overhead/2 { // a client that prefetches takes its first response after a rebalance or a pause at once
		return
	}
	limit := min(max(p.resized(took), MinRecords), maxRecords)
	if p.overhead == 0 {
		steady := p.limited && limit == p.limit && 4*p.before <= 5*p.records
		p.trial.consider(steady, p.records, p.recent)
	}
	p.limit = limit
}

func (p *Pace) setOverhead(overhead time.Duration, limit int) {
	p.overhead, p.credit, p.limit = overhead, overheadLife*overheadShare*overhead, limit
}

func (p *Pace) forgetOverhead() {
	p.overhead, p.presumed, p.limit = 0, false, min(p.limit, firstRecords)
}

// checkOverhead takes the time after the last response. That alone refutes nothing: an idle client that prefetches shows no time after a
// single response. So the time between the last two responses counts too.
func (p *Pace) checkOverhead(took time.Duration) {
	p.overhead = min(p.overhead, max(took, p.sent.Sub(p.beforeSent)))
	p.credit -= max(0, took-p.overhead)
	switch {
	case p.presumed && p.overhead < evidentOverhead/2:
		p.forgetOverhead()
	case p.overhead < minOverhead: // the limit stays: the cost was that of several lanes, which now take turns
		p.overhead = 0
	case p.credit <= 0:
		p.opening = opening{doubted: true} // a client that prefetches spends the time after the first single record on this response
	}
}

// resized returns the limit that follows a response.
func (p *Pace) resized(took time.Duration) int {
	tolerated := max(slow, overheadShare*p.overhead)
	if p.classifier.worksSideBySide() {
		tolerated = max(tolerated, pauseShare*p.pause)
		if took > slow {
			p.pause = min(cmp.Or(p.pause, maxPause), took)
		}
	}
	switch {
	case took > tolerated:
		fitting := float64(max(p.records, p.before)) * float64(tolerated) / float64(took)
		return min(p.limit, int(fitting/2))
	case !p.limited: // the response says nothing about a larger one
	case took < p.overhead+p.overhead/4:
		return overheadShare * p.limit
	case p.lanes > 1 && slices.Min(p.recent) < instant && took < slow/2:
		return p.limit + max(p.limit/queueShare, 1)
	case slices.Max(p.recent) < instant:
		return 4 * p.limit
	case p.records > 3*p.before/2: // a client that prefetches has yet to show its time for this size
	case took < tolerated/2:
		return 2 * p.limit
	}
	return p.limit
}
