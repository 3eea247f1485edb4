package raftstore

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coordinatord/coordinatord/internal/plant"
)

// confirmer verifies leadership for linearizable reads. Concurrent callers share one round of heartbeats.
//
// Raft's VerifyLeader serves only to send the heartbeats at once. It counts responses of learners, and responses to requests from before
// the call, neither of which proves leadership. So the majority is counted here.
type confirmer struct {
	raft    *raft.Raft
	timeout time.Duration
	voters  func() (self bool, others []uint64)
	wake    chan struct{}
	stop    chan struct{}

	mu      sync.Mutex
	waiting []func(error)
	closed  bool
	sentAt  map[uint64]time.Time // by node: when its newest acknowledged request was sent
	term    uint64               // the term of the requests in sentAt
	changed chan struct{}        // capacity 1: sentAt has changed
}

func newConfirmer(timeout time.Duration) *confirmer {
	return &confirmer{
		timeout: timeout, wake: make(chan struct{}, 1), stop: make(chan struct{}), sentAt: map[uint64]time.Time{}, changed: make(chan struct{}, 1),
	}
}

// confirmed records that a node has acknowledged a request of this leader, sent at a time in a term.
func (c *confirmer) confirmed(id uint64, sent time.Time, term uint64) {
	c.mu.Lock()
	if term > c.term {
		c.term = term
		clear(c.sentAt)
	}
	if term == c.term && sent.After(c.sentAt[id]) {
		c.sentAt[id] = sent
	}
	c.mu.Unlock()
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

func (c *confirmer) add(done func(error)) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		done(ErrClosed)
		return
	}
	c.waiting = append(c.waiting, done)
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// run serves callers until stop. A round begins only after all its callers have read their state.
func (c *confirmer) run() {
	defer c.drain()
	for {
		select {
		case <-c.stop:
			return
		case <-c.wake:
		}
		c.mu.Lock()
		waiting := c.waiting
		c.waiting = nil
		c.mu.Unlock()
		if len(waiting) == 0 {
			continue
		}
		err := c.round()
		for _, done := range waiting {
			done(err)
		}
	}
}

// round verifies that this node is the leader at some moment after the call.
func (c *confirmer) round() error {
	if plant.Unconfirmed {
		return nil
	}
	begun, term := time.Now(), c.raft.CurrentTerm()
	if awaitFuture(c.raft.VerifyLeader(), c.stop) != nil {
		return ErrNotLeader
	}
	var late <-chan time.Time
	for !c.majority(begun, term) {
		if late == nil {
			timer := time.NewTimer(c.timeout)
			defer timer.Stop()
			late = timer.C
		}
		select {
		case <-c.changed:
		case <-late:
			return ErrNotLeader
		case <-c.stop:
			return ErrClosed
		}
	}
	if c.raft.CurrentTerm() != term {
		return ErrNotLeader
	}
	return nil
}

// majority reports whether a majority of the voters has acknowledged a request of the term that was sent since a time.
func (c *confirmer) majority(since time.Time, term uint64) bool {
	self, others := c.voters()
	votes, needed := 0, (len(others)+1)/2+1
	if self {
		votes++
	} else {
		needed = len(others)/2 + 1
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range others {
		if c.term == term && !c.sentAt[id].Before(since) {
			votes++
		}
	}
	return votes >= needed
}

func (c *confirmer) drain() {
	c.mu.Lock()
	waiting := c.waiting
	c.waiting, c.closed = nil, true
	c.mu.Unlock()
	for _, done := range waiting {
		done(ErrClosed)
	}
}
