// Package truncation keeps the consumers of lanes from skipping records after a log was truncated, by an unclean leader election or a
// restore from a backup.
//
// A lane has no leader epoch, so its consumer cannot detect a truncation as KIP-320 describes. A [Guard] detects it for the consumer, and
// withholds records until the consumer has gone back.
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

// After a truncation, new records take the offsets of the lost ones. The coordinator notices that within seconds, revokes the partition's
// lanes, and grants them again at lower offsets. This file covers the time until then, in which a consumer would simply read on.
//
// For example, a consumer has read its lane up to offset 100 under leader epoch 0. An unclean election cuts the log back to 40, and under
// epoch 1 it soon grows to 120. A fetch at 100 is in range again. It would return a key's record at 110 before the consumer has seen that
// key's new record at 50. So the guard notes a truncation with end = 40 and served = 100, and for a minute it decides by the fetch offset:
//
//	up to 40     is served, and the reader is remembered as having gone back
//	41 to 100    is served only if the reader has gone back, or the coordinator vouches for it
//	above 100    is served, because no reader got that far in the lost log
//
// A *generation* of a log, which package watch counts, lasts until the leader epoch changes or the log shrinks. The steps are:
//
//  1. Before a response is sent, [Guard.Note] records the offset to which it takes its reader, by leader epoch.
//  2. Each fetch of a lane asks [Guard.Admits], which refuses everyone while the log's present generation is unchecked.
//  3. The fetch then calls [Guard.Prepare], which starts the check in the background.
//  4. judge collects from all daemons how far they have served the log under earlier epochs ([Guard.Served], [Guard.Recall]). It asks the
//     watch whether the log still has those offsets, and run stores the result.
//  5. Admits then applies the table above. For a reader in the middle row it asks the coordinator in the background (claim.go).
//
// The invariants are:
//
//   - No record of a generation is served before that generation has been checked. A failed check therefore stops the partition's lanes
//     until a later one succeeds. One response from an unchecked log would be enough to break the order of a key.
//   - An offset is noted before its reader learns it. Otherwise a check could miss the furthest reader, and admit it by the last row.
//   - The check covers what all daemons have served, because an election moves clients from one daemon to another. For a daemon that has
//     failed or restarted, Recall estimates it from the log ends that groups have stored.
//   - A second truncation within the minute is merged with the first, and every reader must go back again. Otherwise a reader that is still
//     beyond the first could pass because it is below the second.
//
// Guard.mu guards the state of all logs, and is not held during a request to Kafka or to another daemon. Fetches call the guard from the
// goroutines of their connections. Each log has at most one check in flight, on a goroutine of its own, as has each claim.

const (
	// WithholdFor is how long the guard withholds records after it has found a truncation. The coordinator revokes the affected lanes
	// within seconds, so by then no consumer should be left at a position of the lost log.
	WithholdFor = lane.WithholdFor

	checkTimeout = 10 * time.Second
	// retryPause is how long after a failed check of a log the next one may start.
	retryPause = 250 * time.Millisecond
	// servedKept is how long the served offset of a former leader epoch is kept after [Guard.Served] has first reported it. That gives all
	// daemons and the coordinator time to check the new epoch.
	servedKept = 5 * time.Minute
	// maxEpochs bounds the leader epochs that are remembered for a log.
	maxEpochs = 16
	// maxReturned bounds the readers that are remembered as having gone back after one truncation. Any further reader gets no records
	// beyond the truncation until WithholdFor has passed.
	maxReturned = 16 << 10
	// logKept is how long a log is remembered after its last fetch. An outage does not make the guard forget a log, because consumers go on
	// fetching while their partition has no leader.
	logKept = time.Hour
)

// Config configures a [Guard].
type Config struct {
	Watch *watch.Watch
	// ServedAnywhere returns the highest offset up to which any daemon may have served the log, under this leader epoch or an earlier one;
	// see [Guard.Served] and [Guard.Recall]. If it is nil, only this daemon counts.
	ServedAnywhere func(ctx context.Context, log fetch.Log, epoch int32) int64
	// Vouches reports whether the coordinator confirms a claim, and false if it cannot be asked. If it is nil, no claim is confirmed.
	Vouches func(ctx context.Context, c *Claim) bool
	Log     *zap.Logger
}

// Reader is a consumer of one lane.
type Reader struct {
	Client lane.Client
	Number int32 // the partition number under which the client sees the lane
	Slots  keyrange.Range
}

// Guard decides which readers may be served. It is safe for concurrent use.
type Guard struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc

	mu      sync.Mutex
	logs    map[fetch.Log]*logState
	swept   time.Time // when unused entries were last removed from the map
	running sync.WaitGroup
}

// logState is what the guard knows of one real partition.
type logState struct {
	used    time.Time    // when a fetch last concerned it
	served  []served     // sorted by leader epoch
	checked watch.Bounds // the bounds at the last successful check; before the first, generation 0 and epoch -1
	check   *check       // the check in flight, or the last one if it has failed; otherwise nil
	last    *truncation  // the latest truncation, until Admits finds it older than WithholdFor; nil: none
}

// served is the highest offset that any reader has reached at this daemon under one leader epoch.
type served struct {
	epoch     int32
	offset    int64
	requested time.Time // when Served first reported it; zero: never
}

// check is one attempt to check a generation of a log.
type check struct {
	began  time.Time
	failed time.Time // when it failed; zero while it is in flight
	done   chan struct{}
}

// truncation describes the doubtful positions of a log. The log is unchanged below end, and readers had got as far as served. So a reader
// above end, and at most at served, may have its position from records that are gone.
type truncation struct {
	end, served int64
	foundAt     time.Time
	returned    map[Reader]struct{} // the readers that have since fetched at or below end, or for which the coordinator has vouched
	claimed     map[Reader]struct{} // the readers whose claim is in flight, or was denied less than claimPause ago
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

// Close cancels the checks and claims in flight, and waits for them.
func (g *Guard) Close() {
	// Goroutines are started under the lock, and only while ctx is live, so none can start once Wait has begun.
	g.mu.Lock()
	g.cancel()
	g.mu.Unlock()
	g.running.Wait()
}

// state returns the state of a log, which it creates if need be, and now and then forgets unused logs. The caller holds the lock.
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

// current reports whether the last check still holds: the watch knows of no later generation, and epoch, which the caller has from the
// cluster's metadata, is not ahead of the watch's. If it is ahead, there was an election that the watch has yet to see.
func (g *Guard) current(log fetch.Log, s *logState, epoch int32) bool {
	b := g.cfg.Watch.Last(log)
	return b.Code == 0 && b.Generation == s.checked.Generation && epoch <= b.Epoch
}

// Prepare starts a check of the log unless the last one still holds, and waits for it. patience counts from the start of the check, not
// from the call, so a slow check delays only the first fetches. With a patience of 0 it does not wait.
func (g *Guard) Prepare(log fetch.Log, epoch int32, patience time.Duration) {
	now := time.Now()
	g.mu.Lock()
	s := g.state(log, now)
	if g.current(log, s, epoch) {
		g.mu.Unlock()
		return
	}
	// All fetches share the check in flight. A failed one is repeated after retryPause, and none starts after Close.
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

// judge finds out whether the log has lost offsets that any daemon has served. former has the bounds of the last successful check. It
// returns the present bounds, the truncation or nil, and Kafka's error code if it could not tell. The lock is not held.
func (g *Guard) judge(log fetch.Log, former watch.Bounds) (b watch.Bounds, found *truncation, code int16) {
	ctx, cancel := context.WithTimeout(g.ctx, g.cfg.Watch.Patience(log, checkTimeout))
	defer cancel()
	if b = g.cfg.Watch.Bounds(ctx, log, watch.Need{Start: true}); b.Code != 0 || b.Generation == former.Generation {
		return b, nil, b.Code
	}
	// A log can also shrink without an election, and regrow. The watch remembers such shrinks, and only those since the last check count.
	// At the first check none does, since this daemon had no reader of the log then.
	seen := cmp.Or(former.Requested, b.Requested)
	// Two epochs are judged. The one before the present epoch covers all that any daemon has served before the last election. The one of
	// the last check is needed too if there were several elections since: the log may have been truncated at the first, and have regrown
	// before the last. It is also the only one to show a shrink within the present epoch.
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

// run makes one check and stores its result. If the log has changed again meanwhile, current rejects that result, and the next fetch starts
// another check.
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
	// A new generation without a higher leader epoch means that the log has shrunk, as after a restore. Kafka will use these epochs and
	// their offsets again. What was served under them must be forgotten, or the next clean election would look like a truncation.
	if b.Generation != former.Generation && b.Epoch <= former.Epoch {
		s.served = slices.DeleteFunc(s.served, func(s served) bool { return s.epoch >= b.Epoch })
	}
	if found == nil {
		return
	}
	g.cfg.Log.Warn("a new leader has truncated records that were served as lanes; their consumers get no records until they go back",
		zap.String("topic", log.Topic), zap.Int32("partition", log.Partition), zap.Int32("leader_epoch", b.Epoch),
		zap.Int64("truncated_to", found.end), zap.Int64("served_to", found.served))
	// Some readers may not have gone back after the previous truncation yet, so the new one covers its offsets too.
	if s.last != nil && now.Sub(s.last.foundAt) < WithholdFor {
		found = found.with(s.last.end, s.last.served)
	}
	found.foundAt = now
	found.returned, found.claimed = map[Reader]struct{}{}, map[Reader]struct{}{}
	s.last = found
}

// with returns a new truncation that covers both t, which may be nil, and the offsets from end to served.
func (t *truncation) with(end, served int64) *truncation {
	if t != nil {
		end, served = min(end, t.end), max(served, t.served)
	}
	return &truncation{end: end, served: served}
}

// Admits reports whether a reader that fetches at an offset may get records under a leader epoch. It admits nobody until [Guard.Prepare]
// has checked the present generation of the log. It does not wait, and it remembers a reader that has gone back.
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
		// There is no recent truncation, or the position is beyond all that was served of the lost log.
		return true
	case offset > c.end:
		// The position may be one of the lost log. But a lane's next owner can also begin here, at a commit in the new log, and never has a
		// reason to go back. Only the coordinator can tell the two apart.
		_, returned := c.returned[r]
		if !returned {
			g.startClaim(c, Claim{Log: log, Epoch: s.checked.Epoch, Reader: r, Offset: offset})
		}
		return returned
	case len(c.returned) < maxReturned:
		// The reader is in the unchanged part of the log, so its later positions will be those of the new log.
		r.Client.ID = strings.Clone(r.Client.ID) // the id may point into a request's buffer, which the map must not keep
		c.returned[r] = struct{}{}
	}
	return true
}

// TruncatedTo returns the offset to which the log was truncated. A reader that fetches at or below it is admitted again. ok is false if
// there is no recent truncation, or the present generation is unchecked.
func (g *Guard) TruncatedTo(log fetch.Log, epoch int32) (offset int64, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s := g.logs[log]; s != nil && g.current(log, s, epoch) && s.last != nil {
		return s.last.end, true
	}
	return 0, false
}

// Note records that a response takes a reader up to an offset under a leader epoch. It must be called before that response is sent.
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

// Served returns the highest offset that a reader has reached at this daemon under a leader epoch or an earlier one, or 0 if there is none.
// It is meant for epochs that have ended: the offsets that it considers are forgotten servedKept after the first such call. Until that call
// they do not expire, so they outlast an outage of the partition.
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

// Recall makes up for a daemon that has restarted or failed, and so cannot report what it has served. served is the highest result of
// [Guard.Served] at the daemons that have responded, and stored has the log ends that groups have stored in the Raft log.
//
// A stored end that is above served, and was truncated, shows that readers may have been further than any daemon reports. How much further
// is not known, so Recall returns the present high watermark, or the stored end if that is higher. It also notes that offset as served,
// because the groups replace their stored ends as they go back, and a later check would not find the evidence.
func (g *Guard) Recall(ctx context.Context, log fetch.Log, epoch int32, served int64, stored []keyrange.Position) int64 {
	for _, end := range stored {
		// An end without an epoch, or of a later one, says nothing about this epoch. One at or below served is covered already.
		if end.LeaderEpoch < 0 || end.LeaderEpoch > epoch || end.Offset <= served {
			continue
		}
		switch verdict := g.cfg.Watch.Judge(ctx, log, end, time.Now()); {
		case verdict.Code != 0:
			// The watch cannot tell now. The end counts as served, so that the caller has it judged again.
			served = end.Offset
		case verdict.Truncated:
			served = max(end.Offset, g.cfg.Watch.Last(log).High)
			g.Note(log, end.LeaderEpoch, served)
		}
	}
	return served
}
