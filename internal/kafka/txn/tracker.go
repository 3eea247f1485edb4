package txn

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// Config says what a [Tracker] works with. All fields are required.
type Config struct {
	Kafka Kafka
	Clock kafka.Clock
	// Version returns the transaction.version that every daemon serves: 0 (none), 1 or 2.
	Version func() int16
	// Wake asks for a call of [Tracker.Decide]. It must not block.
	Wake func()
	// Failed counts a question that Kafka did not answer.
	Failed func()
	Logger *zap.Logger
}

const (
	tickEvery = time.Second      // also the pause before a decision is repeated
	warnEvery = 30 * time.Second // for each message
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
	asking  int               // open questions of the watch
	warned  map[string]time.Time
}

// tracked is what the tracker knows of one staged transaction.
type tracked struct {
	round   uint64    // the last in which the transaction was listed
	decided time.Time // when Decide last returned a verdict
	// floorLost: the log was truncated, so no marker can be attributed to the transaction.
	floorLost bool

	askAt   time.Time // when the watch asks next
	asking  bool
	outcome *outcome // nil: the watch has not seen the transaction end
}

// New returns a tracker that works until ctx ends. The caller has to call [Tracker.Run].
func New(ctx context.Context, cfg Config) *Tracker {
	return &Tracker{cfg: cfg, ctx: ctx, staged: map[image.Txn]*tracked{}, readers: map[int32]*reader{}, warned: map[string]time.Time{}}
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
	clear(t.readers)
	clear(t.staged)
}

// Decide takes all staged transactions of the leader's image, which must not change during the call, and returns the verdicts
// that are due. They belong into one record. A verdict is repeated after a second if its transaction is still staged; fresh lists
// those that are given for the first time. Decide does not wait for Kafka.
func (t *Tracker) Decide(staged []image.Txn) (due []image.Decision, fresh []image.Verdict) {
	now := t.cfg.Clock.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.track(staged, now)
	decisions := image.Decide(staged, t.markersOf)
	for _, txn := range staged {
		if s := t.staged[txn]; s.outcome != nil && (s.floorLost || t.readers[txn.Partition].next >= s.outcome.end) {
			decisions = append(decisions, image.Decision{Txn: txn, Verdict: s.outcome.verdict}) // dropped below if a marker has decided
		}
	}
	for _, d := range decisions {
		s := t.staged[d.Txn]
		if s.decided.IsZero() {
			fresh = append(fresh, d.Verdict)
		}
		if now.Sub(s.decided) >= tickEvery {
			s.decided, due = now, append(due, d)
		}
	}
	return due, fresh
}

// track makes staged the tracked transactions, and has each partition read from its lowest floor.
func (t *Tracker) track(staged []image.Txn, now time.Time) {
	t.round++
	for _, txn := range staged {
		s := t.staged[txn]
		if s == nil {
			s = &tracked{askAt: now.Add(watchAfter)}
			t.staged[txn] = s
		}
		s.round = t.round
	}
	maps.DeleteFunc(t.staged, func(_ image.Txn, s *tracked) bool { return s.round != t.round })
	for partition, floor := range t.lowestFloors() {
		t.follow(partition, floor, now)
	}
}

func (t *Tracker) lowestFloors() map[int32]int64 {
	floors := make(map[int32]int64)
	for txn, s := range t.staged {
		if floor, ok := floors[txn.Partition]; !s.floorLost && (!ok || txn.Floor < floor) {
			floors[txn.Partition] = txn.Floor
		}
	}
	return floors
}

func (t *Tracker) markersOf(txn image.Txn) []image.Marker {
	s := t.staged[txn]
	if s.floorLost {
		return nil
	}
	markers := t.readers[txn.Partition].markers[txn.ProducerID]
	if s.outcome != nil {
		markers = markers[:below(markers, s.outcome.end)] // later ones belong to later transactions
	}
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

// failed counts and logs a question that Kafka did not answer. The lock is not held.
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
