package engine

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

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
	signal(e.Fetch)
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

// Acked completes a commit.
func (e *Engine) Acked(c *scheduler.Commit, answers []scheduler.Answer) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ch := e.sched.Acked(c, answers); len(ch.Lost) > 0 {
		e.changed(ch)
	}
	if slices.ContainsFunc(c.Ranges, releases) {
		signal(e.Fetch)
		signal(e.Refetch)
	}
}

func releases(r keyrange.CommitRange) bool { return r.Release }

// Unknown completes a commit whose outcome is unknown.
func (e *Engine) Unknown(c *scheduler.Commit) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sched.Unknown(c)
}

// CommitDue reports whether a batch is full or a range can be released now, and otherwise after what time one might.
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

// Scan is the fetch position of a partition.
type Scan struct {
	Part    scheduler.Part
	Pos     int64
	Gen     uint64
	Blocked bool
	Lag     int64 // how many offsets the catch-up scan is behind the main scan; 0: there is none
}

// Scans positions all scans, and returns the main or the catch-up ones.
func (e *Engine) Scans(catchUp bool) []Scan {
	e.mu.Lock()
	defer e.mu.Unlock()
	var out []Scan
	e.waits = false
	for k, p := range e.sched.Parts() {
		gen := p.CatchUp.Gen
		e.sched.Steer(p, e.now())
		if p.CatchUp.Gen != gen {
			signal(e.Refetch)
		}
		e.waits = e.waits || p.Waits
		if s := p.Scan(catchUp); s.On {
			out = append(out, Scan{Part: k, Pos: s.Pos, Gen: s.Gen, Blocked: s.Blocked, Lag: p.Lag()})
		}
	}
	return out
}

// Offer passes records to a scan, and returns how many it has passed; ok is false if the scan has ended or moved.
func (e *Engine) Offer(k scheduler.Part, catchUp bool, gen uint64, recs []*kgo.Record) (n int, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.sched.Find(k)
	if p == nil {
		return 0, false
	}
	s := p.Scan(catchUp)
	if !s.On || s.Gen != gen {
		return 0, false
	}
	n = e.sched.Offer(p, s, recs, e.now())
	e.startReady()
	e.waits = e.waits || s.Blocked
	return n, true
}

// Pass moves a scan to an offset before which the log has no more records for it.
func (e *Engine) Pass(k scheduler.Part, catchUp bool, gen uint64, to int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.sched.Find(k)
	if p == nil {
		return
	}
	if s := p.Scan(catchUp); s.On && s.Gen == gen && !s.Blocked {
		e.sched.Pass(p, s, to)
		e.startReady()
		signal(e.Settled)
	}
}

// Truncated rewinds a partition to the truncation point.
func (e *Engine) Truncated(k scheduler.Part, to keyrange.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p := e.sched.Find(k); p != nil {
		e.changed(scheduler.Changes{Tasks: e.sched.Truncated(p, to)})
	}
}

// OutOfRange handles OFFSET_OUT_OF_RANGE for a scan, given the log start and end offsets (-1: unknown). Below the start the records
// were deleted, and the scan skips them. Beyond the end the log was truncated, and the partition rewinds to the end.
func (e *Engine) OutOfRange(k scheduler.Part, catchUp bool, gen uint64, start, end int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.sched.Find(k)
	if p == nil {
		return
	}
	s := p.Scan(catchUp)
	if !s.On || s.Gen != gen {
		return
	}
	log := e.cfg.Log.With("topic", k.Topic, "partition", k.Partition, "offset", s.Pos)
	switch {
	case start > s.Pos:
		log.Error("records were deleted before they were consumed; skipping to the log start offset", "start", start)
		e.sched.Pass(p, s, start)
	case end >= 0 && end < s.Pos:
		log.Error("the log was truncated below the fetch offset; rewinding to the log end offset", "end", end)
		e.changed(scheduler.Changes{Tasks: e.sched.Truncated(p, keyrange.Position{Offset: end, LeaderEpoch: keyrange.NoLeaderEpoch})})
	}
	e.sched.Reseek(s)
	signal(e.Fetch)
	signal(e.Refetch)
}
