package pace

import "time"

const (
	// singles is the number of responses with one record in an opening. A client that prefetches shows its time for the first only after
	// the second.
	singles = 2
	// evidentOverhead is the time for a single record from which the consumer is presumed to pay for each response. It exceeds the time
	// for which a paced response of another broker keeps that record waiting.
	evidentOverhead = 2 * slow
)

// opening is the single records that begin a connection, or test its overhead again.
type opening struct {
	measured int  // responses; from singles on it has ended
	doubted  bool // one slow record proves nothing; see [Witnesses.Warn]
	repeated bool // it has begun again, to confirm a slow record
}

func (o *opening) running() bool { return o.measured < singles }

// open takes the time from a response of the opening to the next fetch. That response may be an empty one, which the client has prefetched.
func (p *Pace) open(took time.Duration) {
	o := &p.opening
	if p.records > 0 {
		o.measured++
	}
	switch slowRecord := o.measured > 0 && took >= evidentOverhead; {
	case slowRecord && o.doubted && !o.repeated:
		*o = opening{repeated: true}
	case slowRecord && p.overhead > 0: // it has passed its test
		o.measured = singles
		p.setOverhead(min(p.overhead, took), p.limit)
	case slowRecord:
		// The record itself may have been slow, or a warm-up. So this overhead has little credit, and is soon tested again.
		o.measured = singles
		p.overhead, p.presumed, p.credit, p.limit = took, true, (overheadShare-1)*took, maxRecords
	case !o.running():
		p.forgetOverhead()
		if took >= minOverhead {
			p.trial.begin(1, took)
			p.limit = MinRecords // in case it is the record that takes so long
		}
	}
}

// Distrust is for a consumer that may have little but a slow key, of which one large response would take minutes. Only a trial finds its
// overhead.
func (p *Pace) Distrust() {
	if p.presumed || p.opening.running() {
		p.forgetOverhead()
	}
	p.opening.measured = singles
}
