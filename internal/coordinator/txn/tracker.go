package txn

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// Config configures a [Tracker]. All fields are required.
type Config struct {
	Kafka Kafka
	Clock resolver.Clock
	// Version returns the transaction.version that every daemon serves: 0 (none), 1 or 2.
	Version func() int16
	// Gated reports whether every daemon has a [Gate]. Until then offsets are staged with a floor. It must not block.
	Gated func() bool
	// Wake schedules a call of [Tracker.Decide]. It must not block.
	Wake func()
	// Failed counts a failed request to Kafka.
	Failed func()
	Logger *zap.Logger
}

const (
	tickEvery = time.Second      // also the pause before a decision is repeated
	warnEvery = 30 * time.Second // the least time between two equal warnings
	// gateGrace is how long floors are still taken after the last daemon has announced its gate: the followers learn of that later.
	gateGrace = 5 * time.Second
)

// Tracker finds out how staged transactions end. Its methods are safe for concurrent use.
type Tracker struct {
	cfg     Config
	ctx     context.Context
	running sync.WaitGroup

	mu      sync.Mutex
	staged  map[image.Txn]*tracked
	round   uint64            // counts the calls of Decide
	readers map[int32]*reader // by partition of OffsetsTopic
	polling int               // the watch's requests in flight
	warned  map[string]time.Time

	ungatedAt    time.Time           // when a daemon last lacked a gate
	observations recent[observation] // the latest status seen in this term
	admitted     recent[Verified]    // the last commit that was proposed
	starts       recent[int64]       // see History.Start; kept on followers too
}

// tracked is the tracker's state of one staged transaction.
type tracked struct {
	round     uint64    // the last round that listed the transaction
	decidedAt time.Time // when Decide last returned a verdict
	// floorLost: the log was truncated, so no marker can be attributed to the transaction.
	floorLost bool

	gone     chan struct{} // closed when the transaction is no longer tracked
	resigned bool          // gone was closed because leadership ended, not for a verdict

	pollAt     time.Time // when the watch polls next
	polling    bool
	seenUpTo   int64 // markers below this offset trigger no poll
	verifier   int32 // the broker that reported the transaction as open; noBroker: not known
	outcome    Outcome
	staleSince time.Time
	end        int64 // the marker, if there is one, lies below this offset; noEnd: not known
}

const (
	noEnd    = math.MaxInt64
	noBroker = -1
)

// byMarker reports whether a marker may decide the transaction.
func (s *tracked) byMarker(txn image.Txn) bool { return txn.HasFloor() && !s.floorLost }

// needsPoll reports whether the watch still has to poll Kafka for the transaction.
func (s *tracked) needsPoll(txn image.Txn) bool {
	return s.outcome == Open || s.outcome == Stale || s.outcome == Overwritten && s.byMarker(txn) && s.end == noEnd
}

// New returns a tracker that works until ctx ends. The caller has to call [Tracker.Run].
func New(ctx context.Context, cfg Config) *Tracker {
	t := &Tracker{cfg: cfg, ctx: ctx, staged: map[image.Txn]*tracked{}, readers: map[int32]*reader{}, warned: map[string]time.Time{}}
	t.gated()
	return t
}

// gated reports whether every daemon has had a gate for gateGrace. The lock is not held.
func (t *Tracker) gated() bool {
	gated, now := t.cfg.Gated(), t.cfg.Clock.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !gated {
		t.ungatedAt = now
	}
	return now.Sub(t.ungatedAt) >= gateGrace
}

// Applied records an applied TxnStage, on any node.
func (t *Tracker) Applied(txn image.Txn) {
	now := t.cfg.Clock.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.starts.put(txn.TransactionalID, txn.Start, now)
}

// History returns the state of a transactional id in an image and in the calls of Applied. The image must not change during the call.
func (t *Tracker) History(state *image.State, id string) (h History) {
	h.Staged = slices.ContainsFunc(state.Staging(), func(g *image.Group) bool {
		return slices.ContainsFunc(g.Staged, func(s image.Staged) bool { return s.Txn.TransactionalID == id })
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	h.Start, h.Known = t.starts.get(id)
	return h
}

// Run does the periodic work. It returns when the context and all goroutines of the tracker have ended.
func (t *Tracker) Run() {
	for {
		fired, stop := t.cfg.Clock.NewTimer(tickEvery)
		select {
		case <-fired:
			t.tick(t.cfg.Clock.Now())
		case <-t.ctx.Done():
			stop()
			t.Resign()
			t.running.Wait()
			return
		}
	}
}

func (t *Tracker) tick(now time.Time) {
	t.gated()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tidyReaders(now)
	t.watch(now)
	if len(t.staged) > 0 {
		t.cfg.Wake()
	}
}

// Resign stops reading and forgets all transactions. The next Decide starts again.
func (t *Tracker) Resign() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.readers {
		r.stop()
	}
	for _, s := range t.staged {
		s.resigned = true
		close(s.gone)
	}
	clear(t.readers)
	clear(t.staged)
	t.observations = recent[observation]{}
}

// Decide takes all staged transactions of the leader's image, which must not change during the call, and returns the verdicts that are due.
// They belong in one record. A verdict is repeated after a second if its transaction is still staged; fresh lists those that are given for
// the first time. Decide does not wait for Kafka.
func (t *Tracker) Decide(staged []image.Txn) (due []image.Decision, fresh []image.Verdict) {
	now := t.cfg.Clock.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.track(staged, now)
	t.watch(now)
	for _, d := range t.verdicts(staged) {
		s := t.staged[d.Txn]
		if s.decidedAt.IsZero() {
			fresh = append(fresh, d.Verdict)
		}
		if now.Sub(s.decidedAt) >= tickEvery {
			s.decidedAt, due = now, append(due, d)
		}
	}
	return due, fresh
}

// verdicts returns the verdicts that are known. The transaction coordinator's status takes precedence: a marker does not identify its
// transaction, except by the epoch of transaction.version 2.
func (t *Tracker) verdicts(staged []image.Txn) (out []image.Decision) {
	marked := make(map[image.Txn]image.Verdict)
	for _, d := range image.Decide(staged, t.markersOf) {
		marked[d.Txn] = d.Verdict
	}
	waiting := make(map[int64]bool) // producers with an overwritten outcome whose marker may yet be read
	for _, txn := range staged {
		s := t.staged[txn]
		verdict, hasMarker := marked[txn]
		switch {
		case s.outcome == Committed:
			verdict = image.TxnCommitted
		case s.outcome == Aborted:
			verdict = image.TxnAborted
		case hasMarker && (s.outcome == Overwritten || txn.EpochGrows):
		case s.outcome != Overwritten:
			continue
		case !s.byMarker(txn) || t.readers[txn.Partition].next >= s.end:
			verdict = image.TxnUnknown
		default:
			waiting[txn.ProducerID] = true
			continue
		}
		out = append(out, image.Decision{Txn: txn, Verdict: verdict})
	}
	// A transaction must stay staged while its predecessor waits, or its marker could be mistaken for the predecessor's skipped one.
	return slices.DeleteFunc(out, func(d image.Decision) bool { return waiting[d.Txn.ProducerID] })
}

// track tracks exactly the staged transactions, reads each partition from its lowest floor, and lets new markers trigger the watch.
func (t *Tracker) track(staged []image.Txn, now time.Time) {
	t.round++
	for _, txn := range staged {
		s, r := t.staged[txn], t.readers[txn.Partition]
		if s == nil {
			s = &tracked{gone: make(chan struct{}), pollAt: now.Add(watchAfter), seenUpTo: txn.Floor, end: noEnd, verifier: noBroker}
			if last, _ := t.admitted.get(txn.TransactionalID); last.txn == txn {
				s.verifier = last.broker
			}
			if !txn.HasFloor() && r != nil {
				s.seenUpTo = r.next
			}
			t.staged[txn] = s
		}
		s.round = t.round
		if r == nil {
			continue
		}
		r.usedAt = now
		if markers := r.markers[txn.ProducerID]; below(markers, s.seenUpTo) < len(markers) {
			s.seenUpTo, s.pollAt = r.next, time.Time{}
		}
	}
	for txn, s := range t.staged {
		if s.round != t.round {
			close(s.gone)
			delete(t.staged, txn)
		}
	}
	for partition, floor := range t.lowestFloors() {
		t.follow(partition, floor, now)
	}
}

func (t *Tracker) lowestFloors() map[int32]int64 {
	floors := make(map[int32]int64)
	for txn, s := range t.staged {
		if floor, ok := floors[txn.Partition]; s.byMarker(txn) && (!ok || txn.Floor < floor) {
			floors[txn.Partition] = txn.Floor
		}
	}
	return floors
}

func (t *Tracker) markersOf(txn image.Txn) []image.Marker {
	s := t.staged[txn]
	if !s.byMarker(txn) {
		return nil
	}
	markers := t.readers[txn.Partition].markers[txn.ProducerID]
	markers = markers[:below(markers, s.end)] // later ones belong to later transactions
	if plant.OlderMarker {
		return markers
	}
	return markers[below(markers, txn.Floor):]
}

// below counts the markers below an offset.
func below(markers []image.Marker, offset int64) int {
	n, _ := slices.BinarySearchFunc(markers, offset, func(m image.Marker, offset int64) int { return cmp.Compare(m.Offset, offset) })
	return n
}

// failed counts and logs a failed request to Kafka. The lock is not held.
func (t *Tracker) failed(message string, err error) {
	if t.ctx.Err() != nil {
		return
	}
	t.cfg.Failed()
	t.mu.Lock()
	due := t.cfg.Clock.Now().Sub(t.warned[message]) >= warnEvery
	if due {
		t.warned[message] = t.cfg.Clock.Now()
	}
	t.mu.Unlock()
	if due {
		t.cfg.Logger.Warn(message, zap.Error(err))
	}
}
