package pace

import (
	"slices"
	"time"
)

const (
	// trialFactor enlarges each batch of a trial's response, so that the number of batches stays the same.
	trialFactor = 4
	// baseSamples is the number of responses with whose least time a trial is compared. Beside a slow key, some of them are fast.
	baseSamples = 3
	// Bounds on the steady responses between two trials that find no overhead. Each costs a slow consumer one long poll.
	firstBackoff = 8
	maxBackoff   = 128
)

type trialState uint8

const (
	waiting  trialState = iota
	enlarged            // the next response is the large one
	trailing            // a client that prefetches shows its time for the large response only after the next one
)

// trial finds the part of a response's time that does not depend on its size, by one larger response.
type trial struct {
	state   trialState
	wait    int // steady responses before the next trial
	backoff int // the last such wait

	base, large sample
}

type sample struct {
	records int
	took    time.Duration
}

func (t *trial) running() bool { return t.state != waiting }

func (t *trial) factor() int {
	if t.state == enlarged {
		return trialFactor
	}
	return 1
}

// consider may begin a trial after a response. steady says that the limit holds the consumer back, and has stopped changing.
func (t *trial) consider(steady bool, records int, recent []time.Duration) {
	least := slices.Min(recent[max(0, len(recent)-baseSamples):])
	switch {
	case recent[len(recent)-1] < minOverhead: // one fast response may have been prefetched; many speak against an overhead
		t.wait = max(t.wait, min(t.wait+1, firstBackoff))
	case !steady || len(recent) < baseSamples || least < minOverhead:
	case t.wait > 0:
		t.wait--
	default:
		t.state = enlarged
		t.base = sample{records, least}
	}
}

// measure takes a response of a running trial. After the last one it returns the overhead, if that is a large part of the time; else 0.
func (t *trial) measure(records int, took time.Duration) (overhead time.Duration) {
	if t.state == enlarged {
		t.state = trailing
		t.large = sample{records, took}
		return 0
	}
	t.state = waiting
	if t.large.records < 2*t.base.records { // the backlog is too small to tell, or to matter
		return 0
	}
	perRecord := float64(max(t.large.took, took)-t.base.took) / float64(t.large.records-t.base.records)
	overhead = t.base.took - time.Duration(max(perRecord, 0)*float64(t.base.records))
	if overhead < max(minOverhead, t.base.took*2/5) {
		t.backoff = min(max(firstBackoff, 4*t.backoff), maxBackoff)
		t.wait = t.backoff
		return 0
	}
	t.backoff = 0
	return overhead
}
