// Package truncation keeps the readers of lanes from going on in a log that was truncated, by an unclean election or a restore.
//
// Lanes have no leader epoch, so their clients cannot notice a truncation (KIP-320). Once the log has regrown past a reader's position,
// that reader would get later records of a key before the coordinator revokes its lane and has the earlier ones read. So each daemon
// remembers how far it has served each log, and has each new generation of it judged before it serves a record of that. The check
// covers what all daemons have served, because an election moves clients from one daemon to another.
package truncation

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// WithholdFor is how long after a truncation is found its readers get no records, unless they go back or the coordinator vouches for
	// them. The coordinator revokes their lanes within seconds.
	WithholdFor = lane.WithholdFor

	checkTimeout = 10 * time.Second
	// retryPause is the least time between two checks of a log that fail.
	retryPause = 250 * time.Millisecond
	// servedKept is how long the offsets of a former leader epoch are reported after they were first requested: until all daemons and the
	// coordinator have checked the new one.
	servedKept = 5 * time.Minute
	// maxEpochs bounds the leader epochs that are remembered for a log.
	maxEpochs = 16
	// maxReturned bounds the readers that are remembered for a truncation. Further ones wait for its end.
	maxReturned = 16 << 10
	// logKept is how long a log is remembered after its last reader. Readers go on fetching while a partition has no leader.
	logKept = time.Hour
)

// Config configures a [Guard].
type Config struct {
	Watch *watch.Watch
	// ServedAnywhere returns the highest result of [Guard.Served] at all reachable daemons. nil: there is no other daemon.
	ServedAnywhere func(ctx context.Context, log fetch.Log, epoch int32) int64
	// Vouches reports whether the coordinator confirms a claim; false if it cannot be asked. nil: it confirms none.
	Vouches func(ctx context.Context, c *Claim) bool
	Log     *zap.Logger
}

// Reader is a consumer of one lane.
type Reader struct {
	Client lane.Client
	Number int32
	Slots  keyrange.Range
}

// Guard decides which readers may be served. It is safe for concurrent use.
type Guard struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc

	mu      sync.Mutex
	logs    map[fetch.Log]*logState
	swept   time.Time
	running sync.WaitGroup
}

type logState struct {
	used    time.Time
	served  []served     // by ascending epoch
	checked watch.Bounds // of the last generation that has been checked; at first with the generation 0 and the epoch -1
	check   *check       // in flight, or the last one if it has failed
	last    *truncation  // nil: none
}

// served is the highest position of a reader under a leader epoch.
type served struct {
	epoch     int32
	offset    int64
	requested time.Time // when Served first reported it; zero: never
}

type check struct {
	began  time.Time
	failed time.Time // zero: it has not
	done   chan struct{}
}

// truncation says that positions above end, up to served, may be those of records that are gone.
type truncation struct {
	end, served int64
	foundAt     time.Time
	returned    map[Reader]struct{} // have fetched at or below end since, or the coordinator has vouched for them
	claimed     map[Reader]struct{} // their last claim is open, or has been denied within claimPause
}

// New returns a guard that has seen no reader. The caller closes it.
func New(cfg Config) *Guard {
	g := &Guard{cfg: cfg, logs: map[fetch.Log]*logState{}}
	if cfg.ServedAnywhere == nil {
		g.cfg.ServedAnywhere = func(_ context.Context, log fetch.Log, epoch int32) int64 { return g.Served(log, epoch) }
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

// Close ends the checks.
func (g *Guard) Close() {
	g.mu.Lock()
	g.cancel()
	g.mu.Unlock()
	g.running.Wait()
}

func (g *Guard) state(log fetch.Log, now time.Time) *logState {
	if now.Sub(g.swept) >= logKept {
		maps.DeleteFunc(g.logs, func(_ fetch.Log, s *logState) bool { return now.Sub(s.used) >= logKept })
		g.swept = now
	}
	s := g.logs[log]
	if s == nil {
		s = &logState{checked: watch.Bounds{Epoch: -1}}
		g.logs[log] = s
	}
	s.used = now
	return s
}

// current reports whether the last check covers a leader epoch and the log as it is known now.
func (g *Guard) current(log fetch.Log, s *logState, epoch int32) bool {
	b := g.cfg.Watch.Last(log)
	return b.Code == 0 && b.Generation == s.checked.Generation && epoch <= b.Epoch
}

// Prepare starts the check of a log if that is due, and waits for it until it has taken the time patience.
func (g *Guard) Prepare(log fetch.Log, epoch int32, patience time.Duration) {
	now := time.Now()
	g.mu.Lock()
	s := g.state(log, now)
	if g.current(log, s, epoch) {
		g.mu.Unlock()
		return
	}
	if due := s.check == nil || !s.check.failed.IsZero() && now.Sub(s.check.failed) >= retryPause; due && g.ctx.Err() == nil {
		s.check = &check{began: now, done: make(chan struct{})}
		former := s.checked
		g.running.Go(func() { g.run(log, s, former) })
	}
	c := s.check
	g.mu.Unlock()
	if c == nil || now.Sub(c.began) >= patience {
		return
	}
	timer := time.NewTimer(patience - now.Sub(c.began))
	defer timer.Stop()
	select {
	case <-c.done:
	case <-timer.C:
	}
}

// judge compares the present log with the offsets that were served. former has the bounds of the check before: the log may have been
// truncated and have regrown in between.
func (g *Guard) judge(log fetch.Log, former watch.Bounds) (b watch.Bounds, found *truncation, code int16) {
	ctx, cancel := context.WithTimeout(g.ctx, g.cfg.Watch.Patience(log, checkTimeout))
	defer cancel()
	if b = g.cfg.Watch.Bounds(ctx, log, watch.Need{Start: true}); b.Code != 0 || b.Generation == former.Generation {
		return b, nil, b.Code
	}
	seen := cmp.Or(former.Requested, b.Requested) // a shrink from before the first reader does not concern it
	for _, epoch := range slices.Compact([]int32{former.Epoch, b.Epoch - 1}) {
		if epoch < 0 {
			continue
		}
		served := g.cfg.ServedAnywhere(ctx, log, epoch)
		if served == 0 {
			continue
		}
		verdict := g.cfg.Watch.Judge(ctx, log, keyrange.Position{Offset: served, LeaderEpoch: epoch}, seen)
		if verdict.Code != 0 {
			return b, nil, verdict.Code
		}
		if verdict.Truncated {
			found = found.with(verdict.At, served)
		}
	}
	return b, found, 0
}

// run is one check. If the log changes again meanwhile, its result is not current, and the next check follows.
func (g *Guard) run(log fetch.Log, s *logState, former watch.Bounds) {
	b, found, code := g.judge(log, former)
	g.mu.Lock()
	defer g.mu.Unlock()
	defer close(s.check.done)
	now := time.Now()
	if code != 0 {
		s.check.failed = now
		g.cfg.Log.Debug("cannot check the log for a truncation; the partition's lanes wait",
			zap.String("topic", log.Topic), zap.Int32("partition", log.Partition), zap.Error(kerr.ErrorForCode(code)))
		return
	}
	s.checked, s.check = b, nil
	if b.Generation != former.Generation && b.Epoch <= former.Epoch { // these epochs are issued again
		s.served = slices.DeleteFunc(s.served, func(s served) bool { return s.epoch >= b.Epoch })
	}
	if found == nil {
		return
	}
	g.cfg.Log.Warn("a new leader has truncated records that were served as lanes; their consumers get no records until they go back",
		zap.String("topic", log.Topic), zap.Int32("partition", log.Partition), zap.Int32("leader_epoch", b.Epoch),
		zap.Int64("truncated_to", found.end), zap.Int64("served_to", found.served))
	if s.last != nil && now.Sub(s.last.foundAt) < WithholdFor {
		found = found.with(s.last.end, s.last.served)
	}
	found.foundAt = now
	found.returned, found.claimed = map[Reader]struct{}{}, map[Reader]struct{}{}
	s.last = found
}

// with returns a truncation that covers c, which may be nil, and another.
func (t *truncation) with(end, served int64) *truncation {
	if t != nil {
		end, served = min(end, t.end), max(served, t.served)
	}
	return &truncation{end: end, served: served}
}

// Admits reports whether a reader at an offset may get records under a leader epoch. None may before [Guard.Prepare] has checked it.
func (g *Guard) Admits(log fetch.Log, epoch int32, r Reader, offset int64) bool {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.state(log, now)
	if s.last != nil && now.Sub(s.last.foundAt) >= WithholdFor {
		s.last = nil
	}
	switch c := s.last; {
	case !g.current(log, s, epoch):
		return false
	case c == nil || offset > c.served:
		return true
	case offset > c.end:
		_, returned := c.returned[r]
		if !returned {
			g.startClaim(c, Claim{Log: log, Epoch: s.checked.Epoch, Reader: r, Offset: offset})
		}
		return returned
	case len(c.returned) < maxReturned:
		r.Client.ID = strings.Clone(r.Client.ID) // it may point into a request
		c.returned[r] = struct{}{}
	}
	return true
}

// TruncatedTo returns the offset at or below which the readers of a log must fetch to be admitted again; false if there is none.
func (g *Guard) TruncatedTo(log fetch.Log, epoch int32) (offset int64, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s := g.logs[log]; s != nil && g.current(log, s, epoch) && s.last != nil {
		return s.last.end, true
	}
	return 0, false
}

// Note records that a reader has reached an offset under a leader epoch, or may be given it, before it learns that.
func (g *Guard) Note(log fetch.Log, epoch int32, offset int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.state(log, time.Now())
	i, known := slices.BinarySearchFunc(s.served, epoch, func(s served, epoch int32) int { return int(s.epoch) - int(epoch) })
	if !known {
		s.served = slices.Insert(s.served, i, served{epoch: epoch})
	}
	s.served[i].offset = max(s.served[i].offset, offset)
	if len(s.served) > maxEpochs {
		s.served = slices.Delete(s.served, 0, 1)
	}
}

// Served returns the highest offset that a reader has reached at this daemon under a former leader epoch or an earlier one; 0: none.
func (g *Guard) Served(log fetch.Log, epoch int32) (offset int64) {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.logs[log]
	if s == nil {
		return 0
	}
	s.served = slices.DeleteFunc(s.served, func(s served) bool { return !s.requested.IsZero() && now.Sub(s.requested) >= servedKept })
	for i := range s.served {
		if at := &s.served[i]; at.epoch <= epoch {
			if offset = max(offset, at.offset); at.requested.IsZero() {
				at.requested = now
			}
		}
	}
	return offset
}

// Recall makes up for a daemon that has restarted or failed, and so reports nothing. served is the highest result of [Guard.Served] for a
// former leader epoch, and stored has log ends that groups have stored. If one of these is higher and was truncated, its readers may be
// anywhere, so Recall raises served to the present log end. The guard keeps that, because the groups replace their ends as they go back.
func (g *Guard) Recall(ctx context.Context, log fetch.Log, epoch int32, served int64, stored []keyrange.Position) int64 {
	for _, end := range stored {
		if end.LeaderEpoch < 0 || end.LeaderEpoch > epoch || end.Offset <= served {
			continue
		}
		switch verdict := g.cfg.Watch.Judge(ctx, log, end, time.Now()); {
		case verdict.Code != 0: // the caller judges it again
			served = end.Offset
		case verdict.Truncated:
			served = max(end.Offset, g.cfg.Watch.Last(log).High)
			g.Note(log, end.LeaderEpoch, served)
		}
	}
	return served
}
