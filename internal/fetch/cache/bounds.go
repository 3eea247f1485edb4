package cache

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/plant"
)

const (
	// MaxStale is how late a new leader epoch or log start offset may be noticed.
	MaxStale = time.Second
	// MaxAge is how long records may be served after compaction has erased them, and how long those that no reader needs are cached.
	MaxAge = time.Minute
)

// bounds is the leader's epoch and the offsets that bound its log.
type bounds struct {
	epoch                      int32
	high, lastStable, logStart int64
	end                        int64     // for the log's isolation level
	verified                   time.Time // when a response last confirmed epoch and logStart
	requested                  time.Time // when the newest request was sent whose response had the end
}

// verified reports whether the cache may be used. It has the bounds requested again early, so that steady readers never wait for them.
func (l *logCache) verified(now time.Time) bool {
	if l.bounds != nil && l.cache.cfg.Source.LeaderEpoch(l.key.Log) > l.bounds.epoch {
		l.reset()
	}
	if l.startDue(now) {
		l.requestBounds(now)
	}
	return l.bounds != nil && now.Sub(l.bounds.verified) < MaxStale
}

func (l *logCache) startDue(now time.Time) bool {
	return l.bounds == nil || now.Sub(l.bounds.verified) >= MaxStale/2
}

// requestBounds returns the request for the bounds that is in flight or has just failed, or sends one. All fetches that arrive while
// one is in flight share the next.
func (l *logCache) requestBounds(now time.Time) *task {
	if l.probe.holds(now) {
		return l.probe
	}
	req, before := BoundsRequest{Log: l.key.Log, LastStable: l.key.Committed, LogStart: l.startDue(now)}, l.highWatermark()
	t := new(task)
	l.probe = t
	l.start(t, now, func(ctx context.Context) {
		resp := l.cache.cfg.Source.Bounds(ctx, req)
		l.mu.Lock()
		defer l.mu.Unlock()
		defer t.wake()
		switch {
		case l.probe != t:
		case resp.Code != 0:
			t.fail(resp.Code)
		default:
			l.probe = nil
			l.note(&resp, t.sent, time.Now(), before)
		}
	})
	return l.probe
}

func (l *logCache) highWatermark() int64 {
	if l.bounds == nil {
		return -1
	}
	return l.bounds.high
}

// note takes the bounds from a response, which vouches for the epoch and the log start at the time confirmed; before is the high watermark
// that was known when the request was sent. Another leader may have truncated the log and written it anew, and a log that has shrunk is
// another log whatever its epoch.
func (l *logCache) note(resp *FetchResponse, sent, confirmed time.Time, before int64) {
	if plant.StaleEpoch && l.bounds != nil {
		l.bounds.epoch = resp.Epoch
	}
	if l.bounds != nil && (resp.Epoch != l.bounds.epoch || resp.High < before) {
		l.reset()
	}
	if l.bounds == nil {
		if resp.LogStart < 0 {
			return // the next request is for all bounds
		}
		l.bounds = &bounds{epoch: resp.Epoch, lastStable: -1}
	}
	b := l.bounds
	b.high, b.lastStable = max(b.high, resp.High), max(b.lastStable, resp.LastStable) // responses overtake one another
	if b.end = b.high; l.key.Committed {
		b.end = b.lastStable
	}
	if sent.After(b.requested) {
		b.requested = sent
	}
	if resp.LogStart >= 0 {
		b.verified = later(b.verified, confirmed)
	}
	if resp.LogStart > b.logStart {
		b.logStart = resp.LogStart
		l.drop(func(s *segment) bool { return s.firstRecord() < b.logStart })
		l.cache.refusals.forget(&l.key, 0, b.logStart)
		l.cache.summaries.trim(l.key.Key, b.epoch, b.logStart)
	}
}
