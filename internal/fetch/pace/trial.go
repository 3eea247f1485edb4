package pace

import (
	"slices"
	"time"
)

const (
	// trialFactor is how many times larger the response of a trial is at least than those with which it is compared.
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
	trailing            // a client that prefetches shows its time for the large response only after a further small one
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

func (t *trial) begin(records int, took time.Duration) {
	t.state, t.base = enlarged, sample{records, took}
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
		t.begin(records, least)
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
	if t.large.records < max(2*t.base.records, MinRecords) { // the backlog is too small to tell, or to matter
		return 0
	}
	// A slow key or a warm-up can lengthen any one response, but a real overhead is part of all three.
	least, most := min(t.base.took, t.large.took, took), max(t.large.took, took)
	overhead = least - (most-least)*time.Duration(t.base.records)/time.Duration(t.large.records-t.base.records)
	if overhead >= max(minOverhead, least*2/5) && most <= 3*least {
		t.backoff = 0
		return overhead
	}
	if t.base.records > 1 { // a single record hides a cost for each lane of a response, so the next trial need not wait
		t.backoff = min(max(firstBackoff, 4*t.backoff), maxBackoff)
		t.wait = t.backoff
	}
	return 0
}
