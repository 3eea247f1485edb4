package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Config configures a [Tracker]. All fields are required.
type Config struct {
	Kafka Kafka
	Clock resolver.Clock
	// Version returns the transaction.version that every daemon serves: 0 (none), 1 or 2.
	Version func() int16
	// Wake schedules a call of [Tracker.Decide]. It must not block.
	Wake func()
	// Failed counts a failed request to Kafka.
	Failed func()
	Logger *zap.Logger
}

const (
	tickEvery = time.Second      // also the pause before a decision is repeated
	warnEvery = 30 * time.Second // the least time between two equal warnings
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

	observations recent[observation] // the latest status seen in this term
	admitted     recent[Verified]    // the last commit that was proposed
	starts       recent[int64]       // see History.Start; kept on followers too
}

// tracked is the tracker's state of one staged transaction.
type tracked struct {
	round     uint64    // the last round that listed the transaction
	decidedAt time.Time // when Decide last returned a verdict

	gone     chan struct{} // closed when the transaction is no longer tracked
	resigned bool          // gone was closed because leadership ended, not for a verdict

	pollAt     time.Time // when the watch polls next
	polling    bool
	verifier   int32 // the broker that reported the transaction as open; noBroker: not known
	outcome    Outcome
	staleSince time.Time
}

const noBroker = -1

// verdict returns what Kafka's responses have shown of the transaction's end; false while they have shown nothing.
func (s *tracked) verdict() (image.Verdict, bool) {
	switch s.outcome {
	case Committed:
		return image.TxnCommitted, true
	case Aborted:
		return image.TxnAborted, true
	case Overwritten:
		return image.TxnUnknown, true
	case Open, Stale:
	}
	return image.TxnUnknown, false
}

// New returns a tracker that works until ctx ends. The caller has to call [Tracker.Run].
func New(ctx context.Context, cfg Config) *Tracker {
	return &Tracker{cfg: cfg, ctx: ctx, staged: map[image.Txn]*tracked{}, readers: map[int32]*reader{}, warned: map[string]time.Time{}}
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
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopIdleReaders(now)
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
	for _, txn := range staged {
		s := t.staged[txn]
		verdict, known := s.verdict()
		if !known {
			continue
		}
		if s.decidedAt.IsZero() {
			fresh = append(fresh, verdict)
		}
		if now.Sub(s.decidedAt) >= tickEvery {
			s.decidedAt, due = now, append(due, image.Decision{Txn: txn, Verdict: verdict})
		}
	}
	return due, fresh
}

// track makes the tracked transactions exactly the staged ones.
func (t *Tracker) track(staged []image.Txn, now time.Time) {
	t.round++
	for _, txn := range staged {
		s := t.staged[txn]
		if s == nil {
			s = &tracked{gone: make(chan struct{}), pollAt: now.Add(watchEvery), verifier: noBroker}
			if last, _ := t.admitted.get(txn.TransactionalID); last.txn == txn {
				s.verifier = last.broker
			}
			t.staged[txn] = s
		}
		s.round = t.round
		if r := t.readers[txn.Partition]; r != nil {
			r.usedAt = now
		}
	}
	for txn, s := range t.staged {
		if s.round != t.round {
			close(s.gone)
			delete(t.staged, txn)
		}
	}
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
