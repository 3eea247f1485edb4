package raftstore

// This file is the group commit. A sync of the log costs about the same for one command as for a hundred, so the commands that arrive
// while one Raft entry is being written form the next entry, which is called a batch.
//
// A command takes these steps:
//
//  1. propose appends it to the last batch of the queue, or begins a new batch if that one is full. The caller never waits.
//  2. The goroutine send takes the oldest batch when a slot is free, numbers it, and hands it to Raft. The batch is now in flight.
//  3. Raft commits the entry, and the state machine of every node applies it. The entry's head has the proposer's origin, a random number
//     of this process, and the batch's sequence number. So the node that proposed it knows it again, and applied returns the callers'
//     refs for Handler.Apply. That frees the slot.
//  4. If Raft returns an error instead, the goroutine reportFailures frees the slot, and calls Handler.Failed.
//
// Two things can end a command earlier: resign returns the queue when leadership is lost, and expire fails batches that are too old.
//
// Invariants:
//
//   - A command that propose has accepted gets at most one outcome. Whoever takes its batch out of the queue or out of flight, or marks
//     it as abandoned, does so under mu, and is the one to report it.
//   - Batches reach Raft in the order of their commands, because only send hands them over.
//   - A failure is reported as certain only if the entry cannot be in any log: the batch was still queued, or Raft refused it before
//     the append. Every other failure has an unknown outcome, since a later leader may still commit the entry.
//   - Memory is bounded: the queue by Config.QueueBytes, and the batches in flight by the slots. A batch that has timed out keeps its slot.
//   - mu is never held during a call of the handler or of Raft.
//
// For example, with one slot: a is proposed, and leaves at once as batch 1. While that is synced, b and c are queued. When batch 1 is
// applied, they leave together as batch 2, and share one sync. Now d is queued, and the node loses its leadership. d fails for certain,
// because it never left. b and c fail with an unknown outcome; if the next leader commits batch 2, they are applied here without refs.

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxBatchBytes bounds an entry, unless one command alone is larger. An append of megabytes takes the disk 5 ms and more.
	maxBatchBytes = 256 << 10
	// A node of a cluster has two slots, so that one batch is synced while the previous one is replicated. A single voter has nothing to
	// replicate. A second slot would only divide its callers among smaller batches: with 16 callers, 5.9 commands a sync instead of 8.
	maxInFlight            = 2
	maxInFlightSingleVoter = 1
)

// batch is the commands of one Raft entry.
type batch struct {
	sequence  uint64
	term      uint64
	buf       []byte // an envelope; the head is filled in when the batch leaves
	refs      []Ref
	payload   int       // bytes of the commands alone
	begunAt   time.Time // when its first command was queued
	sentAt    time.Time
	abandoned bool // it has timed out in flight, and Handler.Failed was called for its refs
	future    raft.ApplyFuture
}

// proposer collects commands into batches and hands these to Raft, a bounded number at once.
type proposer struct {
	raft        *raft.Raft // set before the first term
	handler     Handler
	origin      uint64 // tells the entries of this process from those of other nodes, and of earlier runs
	observer    Observer
	bound       int  // the most bytes of commands in queue
	slots       int  // batches that may be in flight
	singleVoter bool // there is no other voter
	timeout     time.Duration
	lost        func(term uint64) // is called when a batch fails in a way that may mean the end of its term
	refused     func(err error)   // is called with the error of a failed batch

	wake    chan struct{} // buffered 1: there may be something to send
	stop    chan struct{}
	waiting chan *batch // carries the batches that were handed to Raft to reportFailures, in order

	mu       sync.Mutex
	term     uint64 // the term in which this node leads; 0 while it accepts no commands
	closed   bool
	queue    []*batch // oldest first; new commands join the last one
	queued   int      // bytes of commands in queue
	inFlight []*batch
	sequence uint64
	delay    commitDelay // used only by a single voter
	scratch  struct {    // the next batch is built here, and is sent as a copy of the right size
		buf  []byte
		refs []Ref
	}
	idle sync.Cond // is signalled when a batch leaves inFlight, or is dropped from queue

	batches, commands uint64
}

func newProposer(cfg *Config, h Handler) (*proposer, error) {
	var origin [8]byte
	if _, err := rand.Read(origin[:]); err != nil {
		return nil, fmt.Errorf("raftstore: no random bytes: %w", err)
	}
	p := &proposer{
		slots: maxInFlight, handler: h, origin: binary.BigEndian.Uint64(origin[:]), observer: cfg.Observer, bound: cfg.QueueBytes,
		timeout: cfg.ProposeTimeout, wake: make(chan struct{}, 1), stop: make(chan struct{}),
		waiting: make(chan *batch, maxInFlight),
	}
	p.singleVoter = cfg.singleVoter()
	if p.singleVoter {
		p.slots = maxInFlightSingleVoter
	}
	p.idle.L = &p.mu
	return p, nil
}

// propose queues a command. It never blocks.
func (p *proposer) propose(ref Ref, cmd []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		return ErrClosed
	case p.term == 0:
		return ErrNotLeader
	case len(cmd) > p.bound:
		return ErrTooLarge
	case p.queued+len(cmd) > p.bound:
		return ErrBusy
	}
	size := binary.MaxVarintLen32 + len(cmd)
	var b *batch
	if n := len(p.queue); n > 0 {
		b = p.queue[n-1]
	}
	if b == nil || len(b.buf)+size > maxBatchBytes {
		b = &batch{buf: append(p.scratch.buf, make([]byte, envelopeHead)...), refs: p.scratch.refs, begunAt: time.Now()}
		p.scratch.buf, p.scratch.refs = nil, nil
		p.queue = append(p.queue, b)
	}
	b.buf = binary.AppendUvarint(b.buf, uint64(len(cmd)))
	b.buf = append(b.buf, cmd...)
	b.refs = append(b.refs, ref)
	b.payload += len(cmd)
	p.queued += len(cmd)
	// The sender must see a new batch, to send it or to time its commit delay, and a batch that has the commands it was waiting for.
	if n := len(b.refs); n == 1 || n >= p.delay.want {
		p.signal()
	}
	return nil
}

// signal wakes the sender if it could send. The caller holds mu.
func (p *proposer) signal() {
	if len(p.queue) == 0 || len(p.inFlight) >= p.slots {
		return
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// next moves the oldest batch from the queue into flight, or returns nil if there is no batch or no free slot. It also returns nil while
// a single voter lets the batch wait for more commands (see [commitDelay]), and then sets the timer to the end of that wait.
func (p *proposer) next(delayTimer *time.Timer) *batch {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 || len(p.inFlight) >= p.slots {
		return nil
	}
	b, now := p.queue[0], time.Now()
	if len(p.queue) > 1 {
		p.delay.full()
	} else if wait := p.delay.wait(now, len(b.refs)); wait > 0 {
		delayTimer.Reset(wait)
		return nil
	}
	delayTimer.Stop()
	p.queue[0] = nil
	p.queue = p.queue[1:]
	if len(p.queue) == 0 {
		p.queue = nil
	}
	p.queued -= b.payload
	p.sequence++
	b.sequence = p.sequence
	b.term = p.term
	b.sentAt = now
	if cap(b.buf) <= maxKeptBuffer {
		p.scratch.buf, p.scratch.refs = b.buf[:0], b.refs[:0]
		b.buf, b.refs = slices.Clone(b.buf), slices.Clone(b.refs)
	}
	p.inFlight = append(p.inFlight, b)
	p.batches++
	p.commands += uint64(len(b.refs))
	return b
}

// send hands batches to Raft until stop.
func (p *proposer) send() {
	defer close(p.waiting)
	delayTimer := time.NewTimer(0)
	defer delayTimer.Stop()
	for {
		select {
		case <-p.stop:
			return
		case <-p.wake:
		case <-delayTimer.C:
		}
		// When a batch commits, all its callers wake up, and most propose again at once. The first of them has woken us. Yielding lets the
		// others join the same batch, and costs nothing if none is runnable.
		runtime.Gosched()
		for b := p.next(delayTimer); b != nil; b = p.next(delayTimer) {
			putEnvelopeHead(b.buf, p.origin, b.sequence, b.sentAt.UnixMilli())
			if p.observer != nil {
				p.observer.Proposed(len(b.refs), len(b.buf))
			}
			b.future = p.raft.Apply(b.buf, p.timeout)
			p.waiting <- b
		}
	}
}

// reportFailures waits for the batches' futures and reports failed batches; the others were applied.
func (p *proposer) reportFailures() {
	for b := range p.waiting {
		if err := b.future.Error(); err != nil {
			p.refused(err)
			p.failed(b, err)
		}
	}
}

// failed reports a batch that Raft refused, or whose outcome is unknown.
func (p *proposer) failed(b *batch, err error) {
	unknown, err := classify(err)
	if unknown {
		// Resign must reach the handler before Failed reports an unknown outcome.
		p.lost(b.term)
	}
	p.mu.Lock()
	b, abandoned := p.remove(b.sequence)
	p.mu.Unlock()
	if b != nil && !abandoned {
		p.handler.Failed(b.refs, err, unknown)
	}
}

// classify reports whether a batch that ended with an error may still be committed.
func classify(err error) (unknown bool, _ error) {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return false, ErrNotLeader // returned before the entry was appended
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return false, ErrTimeout
	case errors.Is(err, raft.ErrLeadershipLost):
		return true, ErrNotLeader
	case errors.Is(err, raft.ErrRaftShutdown):
		return true, ErrClosed // also returned for entries that were committed already
	}
	return true, err
}

// applied frees the slot of a batch of this process that is being applied, and returns its refs. It returns nil if Handler.Failed was
// called for them already.
func (p *proposer) applied(sequence uint64) []Ref {
	p.mu.Lock()
	b, abandoned := p.remove(sequence)
	if b != nil && p.singleVoter {
		queued, now := 0, time.Now()
		if len(p.queue) > 0 {
			queued = len(p.queue[0].refs)
		}
		p.delay.committed(now, now.Sub(b.sentAt), len(b.refs), queued)
	}
	p.mu.Unlock()
	if b == nil {
		return nil
	}
	if p.observer != nil {
		p.observer.Committed(time.Since(b.sentAt))
	}
	if abandoned {
		return nil
	}
	return b.refs
}

// remove takes a batch out of flight. The caller holds mu and must report the batch's outcome.
func (p *proposer) remove(sequence uint64) (b *batch, abandoned bool) {
	for i, f := range p.inFlight {
		if f.sequence == sequence {
			p.inFlight = append(p.inFlight[:i], p.inFlight[i+1:]...)
			p.inFlight[:len(p.inFlight)+1][len(p.inFlight)] = nil
			p.signal()
			p.idle.Broadcast()
			return f, f.abandoned
		}
	}
	return nil, false
}

// lead begins to accept commands.
func (p *proposer) lead(term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.term = term
}

// resign stops accepting commands, and returns those that were never sent.
func (p *proposer) resign() []Ref {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.term = 0
	return p.dropQueue(len(p.queue))
}

// dropQueue takes the n oldest batches out of the queue. The caller holds mu.
func (p *proposer) dropQueue(n int) (refs []Ref) {
	for i, b := range p.queue[:n] {
		refs = append(refs, b.refs...)
		p.queued -= b.payload
		p.queue[i] = nil
	}
	p.queue = p.queue[n:]
	p.idle.Broadcast()
	return refs
}

// expire fails the batches that have exceeded the timeout: queued ones for certain, those in flight with an unknown outcome. A batch in
// flight keeps its slot until Raft has decided it. Otherwise a leader without a majority would append new entries without end.
func (p *proposer) expire(now time.Time) {
	var unknown []Ref
	p.mu.Lock()
	n := 0
	for n < len(p.queue) && now.Sub(p.queue[n].begunAt) > p.timeout {
		n++
	}
	unsent := p.dropQueue(n)
	for _, b := range p.inFlight {
		if !b.abandoned && now.Sub(b.sentAt) > p.timeout {
			b.abandoned = true
			unknown = append(unknown, b.refs...)
		}
	}
	p.mu.Unlock()
	if len(unknown) > 0 {
		p.handler.Failed(unknown, ErrTimeout, true)
	}
	if len(unsent) > 0 {
		p.handler.Failed(unsent, ErrTimeout, false)
	}
}

// oldest returns when the oldest batch in flight was sent.
func (p *proposer) oldest() (sent time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.inFlight) == 0 {
		return time.Time{}, false
	}
	return p.inFlight[0].sentAt, true
}

// close stops accepting commands for good.
func (p *proposer) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
}

// drained waits until no batch is queued or in flight. It returns false if gaveUp is closed first.
func (p *proposer) drained(gaveUp <-chan struct{}) bool {
	done := make(chan struct{})
	defer close(done)
	go func() {
		select {
		case <-gaveUp:
		case <-done:
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.idle.Broadcast()
	}()
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.queue)+len(p.inFlight) > 0 {
		select {
		case <-gaveUp:
			return false
		default:
		}
		p.idle.Wait()
	}
	return true
}
