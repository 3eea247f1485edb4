package engine

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/worker/internal/board"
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
	of     []board.Holding
	cancel context.CancelFunc
}

// Apply makes an assignment true.
func (e *Engine) Apply(grants map[board.Part][]board.Grant) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.changed(e.b.Apply(e.now(), grants))
}

// LoseAll takes everything away.
func (e *Engine) LoseAll() { e.Apply(nil) }

// DrainAll begins to give everything back.
func (e *Engine) DrainAll() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.changed(board.Changes{Draining: e.b.DrainAll(e.now())})
}

// changed tells everybody of what has changed. The lock is held.
func (e *Engine) changed(c board.Changes) {
	for _, t := range c.Tasks {
		if t.Cancel != nil {
			t.Cancel()
		}
	}
	for _, l := range c.Lost {
		for _, d := range e.drains {
			if slices.ContainsFunc(d.of, func(h board.Holding) bool {
				return h.Part == l.Part && !h.Range.Overlap(l.Range).Empty()
			}) {
				d.cancel()
			}
		}
	}
	if len(c.Lost) > 0 && e.cfg.OnLost != nil {
		e.later(func() { e.cfg.OnLost(ranges(c.Lost)) })
	}
	if len(c.Draining) > 0 && e.cfg.OnDraining != nil {
		ctx, cancel := context.WithCancel(e.ctx)
		d := &drainCall{of: c.Draining, cancel: cancel}
		e.drains = append(e.drains, d)
		for _, h := range c.Draining {
			e.b.Hold(h)
		}
		e.later(func() { e.callDraining(ctx, d) })
	}
	if len(c.Assigned) > 0 && e.cfg.OnAssigned != nil {
		e.later(func() { e.cfg.OnAssigned(ranges(c.Assigned)) })
	}
	signal(e.Settled)
	signal(e.Fetch)
	e.pump()
}

func (e *Engine) callDraining(ctx context.Context, d *drainCall) {
	e.cfg.OnDraining(ctx, ranges(d.of))
	d.cancel()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.drains = slices.DeleteFunc(e.drains, func(o *drainCall) bool { return o == d })
	for _, h := range d.of {
		e.b.Unhold(h)
	}
	signal(e.Settled)
}

// later calls f after what was put off before, outside the lock. The lock is held.
func (e *Engine) later(f func()) {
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

func ranges(hs []board.Holding) []Range {
	out := make([]Range, len(hs))
	for i, h := range hs {
		out[i] = Range{h.Part.Topic, h.Part.Partition, h.Range.Lo, h.Range.Hi, h.Worker.ID, uint64(h.Lease)}
	}
	return out
}

// Workers returns the board's workers, in the order of the configuration.
func (e *Engine) Workers() []*board.Worker { return e.b.Workers() }

// Commits returns what is to be committed.
func (e *Engine) Commits(o board.CommitOptions) []board.Commit {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.b.Commits(e.now(), o)
}

// Acked ends a commit.
func (e *Engine) Acked(c *board.Commit, answers []board.Answer) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ch := e.b.Acked(c, answers); len(ch.Lost) > 0 {
		e.changed(ch)
	}
	if slices.ContainsFunc(c.Ranges, releases) {
		signal(e.Fetch)
		signal(e.Refetch)
	}
}

func releases(r keyrange.CommitRange) bool { return r.Release }

// Unknown ends a commit of which nobody knows whether it was taken.
func (e *Engine) Unknown(c *board.Commit) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.b.Unknown(c)
}

// CommitDue tells whether a batch is full or something can be given back now, or after which time something might.
func (e *Engine) CommitDue() (bool, time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.b.BatchFull() {
		return true, 0
	}
	return e.b.CanGive(e.now())
}

// Held returns what is held, and how many records wait or run, with their bytes.
func (e *Engine) Held() (held []board.Held, records int, bytes int64, now time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	records, bytes = e.b.Queued()
	return e.b.Held(), records, bytes, e.now()
}

// Scan is where a partition is to be fetched from.
type Scan struct {
	Part    board.Part
	Pos     int64
	Gen     uint64
	Blocked bool
	Lag     int64 // of the main scan: how far the other one is behind it; 0: there is none
}

// Scans decides where all scans are to be, and returns those of one kind.
func (e *Engine) Scans(again bool) []Scan {
	e.mu.Lock()
	defer e.mu.Unlock()
	var out []Scan
	e.waits = false
	for k, p := range e.b.Parts() {
		gen := p.Again.Gen
		e.b.Steer(p, e.now())
		if p.Again.Gen != gen {
			signal(e.Refetch)
		}
		e.waits = e.waits || p.Waits
		if s := p.Scan(again); s.On {
			out = append(out, Scan{Part: k, Pos: s.Pos, Gen: s.Gen, Blocked: s.Blocked, Lag: p.Lag()})
		}
	}
	return out
}

// Offer gives records to a scan, and returns how many it has passed; ok is false if the scan is not there any more.
func (e *Engine) Offer(k board.Part, again bool, gen uint64, recs []*kgo.Record) (n int, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.b.Find(k)
	if p == nil {
		return 0, false
	}
	s := p.Scan(again)
	if !s.On || s.Gen != gen {
		return 0, false
	}
	n = e.b.Offer(p, s, recs, e.now())
	e.pump()
	e.waits = e.waits || s.Blocked
	return n, true
}

// Pass moves a scan to an offset before which the log has no more records for it.
func (e *Engine) Pass(k board.Part, again bool, gen uint64, to int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.b.Find(k)
	if p == nil {
		return
	}
	if s := p.Scan(again); s.On && s.Gen == gen && !s.Blocked {
		e.b.Pass(p, s, to)
		e.pump()
		signal(e.Settled)
	}
}

// Truncated lowers a partition to where its log now ends.
func (e *Engine) Truncated(k board.Part, to keyrange.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p := e.b.Find(k); p != nil {
		e.changed(board.Changes{Tasks: e.b.Truncated(p, to)})
	}
}

// OutOfRange says that a scan cannot go on where it is, and where the log begins and ends (-1: not known). Below its beginning
// the records are gone: the scan passes them. Beyond its end records were lost: everything goes back to the end.
func (e *Engine) OutOfRange(k board.Part, again bool, gen uint64, start, end int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.b.Find(k)
	if p == nil {
		return
	}
	s := p.Scan(again)
	if !s.On || s.Gen != gen {
		return
	}
	log := e.cfg.Log.With("topic", k.Topic, "partition", k.Partition, "offset", s.Pos)
	switch {
	case start > s.Pos:
		log.Error("records are gone from the log before they were read", "start", start)
		e.b.Pass(p, s, start)
	case end >= 0 && end < s.Pos:
		log.Error("the log ends below what was read from it; going back to its end", "end", end)
		e.changed(board.Changes{Tasks: e.b.Truncated(p, keyrange.Position{Offset: end, LeaderEpoch: keyrange.NoLeaderEpoch})})
	}
	e.b.Replace(s)
	signal(e.Fetch)
	signal(e.Refetch)
}
