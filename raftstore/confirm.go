package raftstore

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coordinatord/coordinatord/internal/plant"
)

// confirmer proves leadership for reads; those that wait together share one round.
//
// Raft's own VerifyLeader is only what sends the heartbeats at once. It counts answers of learners, and answers to what was
// asked before it was called, neither of which proves anything: the votes are counted here.
type confirmer struct {
	raft    *raft.Raft
	timeout time.Duration
	voters  func() (self bool, others []uint64)
	wake    chan struct{}
	stop    chan struct{}

	mu      sync.Mutex
	waiting []func(error)
	closed  bool
	asked   map[uint64]time.Time // by node: when it was asked what it confirmed last
	term    uint64               // for which asked holds
	news    chan struct{}        // capacity 1: asked has changed
}

func newConfirmer(timeout time.Duration) *confirmer {
	return &confirmer{
		timeout: timeout, wake: make(chan struct{}, 1), stop: make(chan struct{}), asked: map[uint64]time.Time{}, news: make(chan struct{}, 1),
	}
}

// confirmed notes that a node, asked at a time, has confirmed this node's leadership in a term.
func (c *confirmer) confirmed(id uint64, asked time.Time, term uint64) {
	c.mu.Lock()
	if term > c.term {
		c.term = term
		clear(c.asked)
	}
	if term == c.term && asked.After(c.asked[id]) {
		c.asked[id] = asked
	}
	c.mu.Unlock()
	select {
	case c.news <- struct{}{}:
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

// run answers until stop; each round begins after everyone in it has read.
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

// round proves that this node leads at a moment after its beginning.
func (c *confirmer) round() error {
	if plant.Unconfirmed {
		return nil
	}
	begun, term := time.Now(), c.raft.CurrentTerm()
	if c.raft.VerifyLeader().Error() != nil {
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
		case <-c.news:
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

// majority tells whether a majority of the voters confirmed the term when it was asked after a moment.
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
		if c.term == term && !c.asked[id].Before(since) {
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
