package engine

import (
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// Range is a key range as the application sees it.
type Range struct {
	Topic     string
	Partition int32
	Lo, Hi    uint32 // the slots, both included
	Worker    string
	Lease     uint64
}

// drainCall is an OnDraining that has not returned.
type drainCall struct {
	of     []scheduler.Holding
	cancel context.CancelFunc
}

// Apply installs an assignment.
func (e *Engine) Apply(grants map[scheduler.Part][]scheduler.Grant) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.changed(e.sched.Apply(e.now(), grants))
}

// LoseAll drops all ranges.
func (e *Engine) LoseAll() { e.Apply(nil) }

// DrainAll begins to revoke all ranges.
func (e *Engine) DrainAll() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.changed(scheduler.Changes{Draining: e.sched.DrainAll(e.now())})
}

// changed cancels handlers, queues callbacks and wakes the fetchers and the session. The caller holds e.mu.
func (e *Engine) changed(c scheduler.Changes) {
	for _, t := range c.Tasks {
		if t.Cancel != nil {
			t.Cancel()
		}
	}
	for _, l := range c.Lost {
		for _, d := range e.drains {
			if slices.ContainsFunc(d.of, func(h scheduler.Holding) bool {
				return h.Part == l.Part && !h.Range.Overlap(l.Range).Empty()
			}) {
				d.cancel()
			}
		}
	}
	if len(c.Lost) > 0 && e.cfg.OnLost != nil {
		e.queueCallback(func() { e.cfg.OnLost(ranges(c.Lost)) })
	}
	if len(c.Draining) > 0 && e.cfg.OnDraining != nil {
		ctx, cancel := context.WithCancel(e.ctx)
		d := &drainCall{of: c.Draining, cancel: cancel}
		e.drains = append(e.drains, d)
		for _, h := range c.Draining {
			e.sched.Hold(h)
		}
		e.queueCallback(func() { e.callDraining(ctx, d) })
	}
	if len(c.Assigned) > 0 && e.cfg.OnAssigned != nil {
		e.queueCallback(func() { e.cfg.OnAssigned(ranges(c.Assigned)) })
	}
	signal(e.Settled)
	e.wake(false)
	e.startReady()
}

func (e *Engine) callDraining(ctx context.Context, d *drainCall) {
	e.cfg.OnDraining(ctx, ranges(d.of))
	d.cancel()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.drains = slices.DeleteFunc(e.drains, func(o *drainCall) bool { return o == d })
	for _, h := range d.of {
		e.sched.Unhold(h)
	}
	signal(e.Settled)
}

// queueCallback queues f to run after the earlier callbacks, outside the lock. The caller holds e.mu.
func (e *Engine) queueCallback(f func()) {
	e.calls = append(e.calls, f)
	if e.calling {
		return
	}
	e.calling = true
	e.handlers.Go(func() {
		for {
			e.mu.Lock()
			if len(e.calls) == 0 {
				e.calling = false
				e.mu.Unlock()
				return
			}
			f := e.calls[0]
			e.calls = e.calls[1:]
			e.mu.Unlock()
			f()
		}
	})
}

func ranges(hs []scheduler.Holding) []Range {
	out := make([]Range, len(hs))
	for i, h := range hs {
		out[i] = Range{h.Part.Topic, h.Part.Partition, h.Range.Lo, h.Range.Hi, h.Worker.ID, uint64(h.Lease)}
	}
	return out
}

// Workers returns the scheduler's workers, in the order of the configuration.
func (e *Engine) Workers() []*scheduler.Worker { return e.sched.Workers() }

// Commits returns the pending commits.
func (e *Engine) Commits(o scheduler.CommitOptions) []scheduler.Commit {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.sched.Commits(e.now(), o)
}

// PartialResets is [scheduler.Scheduler.PartialResets].
func (e *Engine) PartialResets() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.sched.PartialResets()
}

// Acked completes a commit.
func (e *Engine) Acked(c *scheduler.Commit, answers []scheduler.Answer) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ch := e.sched.Acked(c, answers); len(ch.Lost) > 0 {
		e.changed(ch)
	}
	if slices.ContainsFunc(c.Ranges, releases) {
		e.wakeAll()
	}
}

func releases(r keyrange.CommitRange) bool { return r.Release }

// Unknown completes a commit whose outcome is unknown.
func (e *Engine) Unknown(c *scheduler.Commit) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sched.Unknown(c)
}

// CommitDue reports whether a batch is full or a range can be released now, and otherwise how long until one might be.
func (e *Engine) CommitDue() (bool, time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.sched.BatchFull() {
		return true, 0
	}
	return e.sched.CanRelease(e.now())
}

// Held returns the held ranges, and the number and bytes of the queued or running records.
func (e *Engine) Held() (held []scheduler.Held, records int, bytes int64, now time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	records, bytes = e.sched.Queued()
	return e.sched.Held(), records, bytes, e.now()
}
