package engine

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// watcher is a fetcher of main scans or of catch-up scans.
type watcher struct {
	catchUp bool
	wake    chan struct{}
}

// Watch returns a channel that is signalled when a main scan (with catchUp: a catch-up scan) may continue or must be repositioned, and a
// function that ends the signals.
func (e *Engine) Watch(catchUp bool) (wake chan struct{}, stop func()) {
	w := watcher{catchUp, make(chan struct{}, 1)}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.watchers = append(e.watchers, w)
	return w.wake, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.watchers = slices.DeleteFunc(e.watchers, func(o watcher) bool { return o == w })
	}
}

// wake signals the fetchers of main scans or of catch-up scans. The caller holds e.mu.
func (e *Engine) wake(catchUp bool) {
	for _, w := range e.watchers {
		if w.catchUp == catchUp {
			signal(w.wake)
		}
	}
}

// wakeAll signals all fetchers. The caller holds e.mu.
func (e *Engine) wakeAll() {
	for _, w := range e.watchers {
		signal(w.wake)
	}
}

// WakeFetchers signals all fetchers.
func (e *Engine) WakeFetchers() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.wakeAll()
}

// HeldSlots returns the held slots of each partition, draining and shelved ones included, as ascending ranges that do not touch.
func (e *Engine) HeldSlots() map[scheduler.Part][]keyrange.Range {
	e.mu.Lock()
	defer e.mu.Unlock()
	held := make(map[scheduler.Part][]keyrange.Range, len(e.sched.Parts()))
	for k, p := range e.sched.Parts() {
		held[k] = p.Slots()
	}
	return held
}

// Scan is the fetch position of a partition.
type Scan struct {
	Part    scheduler.Part
	Pos     int64  // the next offset to read
	Epoch   int32  // the leader epoch by which a truncation below Pos is detected; -1: unknown
	Gen     uint64 // changes when the scan starts or is repositioned
	Blocked bool   // there is no queue space for the record at Pos
	Lag     int64  // how many offsets the catch-up scan is behind the main scan; 0: there is none
}

// Scans positions all scans, and returns the main or the catch-up ones that a fetch with the filter can serve. A nil filter serves all.
func (e *Engine) Scans(catchUp bool, filter *krframe.Filter) []Scan {
	e.mu.Lock()
	defer e.mu.Unlock()
	var out []Scan
	e.waits = false
	for k, p := range e.sched.Parts() {
		mainGen, catchUpGen := p.Main.Gen, p.CatchUp.Gen
		e.sched.Steer(p, e.now())
		if p.Main.Gen != mainGen {
			e.wake(false)
		}
		if p.CatchUp.Gen != catchUpGen {
			e.wake(true)
		}
		e.waits = e.waits || p.Waits
		if s := p.Scan(catchUp); s.On && p.CoveredBy(filter) {
			out = append(out, Scan{Part: k, Pos: s.Pos, Epoch: s.Epoch, Gen: s.Gen, Blocked: s.Blocked, Lag: p.Lag()})
		}
	}
	return out
}

// scanFor returns the scan that a response fetched with the filter continues, or nil. A response advances every held slot, so it is
// refused if a range outside its filter was granted during the fetch. The scan then gets a new generation: the fetcher's client has passed
// the refused records, and must seek again even if that range is revoked meanwhile. The caller holds e.mu.
func (e *Engine) scanFor(k scheduler.Part, catchUp bool, gen uint64, filter *krframe.Filter) (*scheduler.Partition, *scheduler.Scan) {
	p := e.sched.Find(k)
	if p == nil {
		return nil, nil
	}
	s := p.Scan(catchUp)
	if !s.On || s.Gen != gen {
		return nil, nil
	}
	if !p.CoveredBy(filter) && !plant.StaleFilter {
		e.sched.Reseek(s)
		e.wake(catchUp)
		return nil, nil
	}
	return p, s
}

// Offer passes records that were fetched with the filter (nil: none) to a scan, and returns how many the scan has passed. ok is false if
// the scan has ended or moved, or if the filter does not cover all held slots of the partition.
func (e *Engine) Offer(k scheduler.Part, catchUp bool, gen uint64, filter *krframe.Filter, recs []*kgo.Record) (n int, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p, s := e.scanFor(k, catchUp, gen, filter)
	if s == nil {
		return 0, false
	}
	n = e.sched.Offer(p, s, recs, e.now())
	e.startReady()
	e.waits = e.waits || s.Blocked
	return n, true
}

// Pass moves a scan to an offset before which a fetch with the filter (nil: none) found no more records.
func (e *Engine) Pass(k scheduler.Part, catchUp bool, gen uint64, filter *krframe.Filter, to int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p, s := e.scanFor(k, catchUp, gen, filter); s != nil && !s.Blocked {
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

// Relocate continues a scan whose fetch offset, from, was refused. If to is higher, the records in between were deleted, and the scan skips
// them. If it is lower, the log was truncated, and the whole partition rewinds.
func (e *Engine) Relocate(k scheduler.Part, catchUp bool, gen uint64, from int64, to keyrange.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p, s := e.scanFor(k, catchUp, gen, nil)
	if s == nil {
		return
	}
	log := e.cfg.Log.With("topic", k.Topic, "partition", k.Partition)
	switch {
	case to.Offset > from:
		log.Error("records were deleted before they were consumed; skipping to the log start offset", "offset", s.Pos, "start", to.Offset)
		e.sched.Pass(p, s, to.Offset)
	case to.Offset < from:
		log.Error("the log was truncated; rewinding to the truncation point", "from", from, "to", to.Offset)
		e.changed(scheduler.Changes{Tasks: e.sched.Truncated(p, to)})
	case s.Pos == from:
		s.Epoch = to.LeaderEpoch // The former one would be refused again.
	}
	e.sched.Reseek(s)
	e.wakeAll()
}

// Identify notes the topic id of a scan's fetch (zero: none), and whether Kafka has that topic. Positions hold only for the first id. If
// another one exists, the partition's ranges are dropped and Dropped is signalled.
func (e *Engine) Identify(k scheduler.Part, catchUp bool, gen uint64, id [16]byte, exists bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p, s := e.scanFor(k, catchUp, gen, nil)
	switch {
	case s == nil || id == [16]byte{}:
	case p.TopicID == [16]byte{}:
		p.TopicID = id
	case p.TopicID != id && exists:
		e.cfg.Log.Warn("the topic was recreated; dropping its ranges", "topic", k.Topic, "partition", k.Partition)
		e.changed(e.sched.Lose(e.now(), p))
		signal(e.Dropped)
	}
}
