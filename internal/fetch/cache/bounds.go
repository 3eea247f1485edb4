package cache

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/plant"
)

const (
	// MaxStale is how late a new leader epoch or log start offset may be noticed.
	MaxStale = time.Second
	// MaxAge is how long records are cached, and so how long they may be served after compaction has erased them.
	MaxAge = time.Minute
)

// bounds is what the leader has said of its log.
type bounds struct {
	epoch                      int32
	high, lastStable, logStart int64
	end                        int64     // for the feed's isolation level
	verified                   time.Time // when a response last confirmed epoch and logStart
	asked                      time.Time // when the newest request was sent that has told the end
}

// verified tells whether the cache may be used. It has the bounds requested again early, so that steady readers never wait for them.
func (f *Feed) verified(now time.Time) bool {
	if f.bounds != nil && f.of.cfg.Source.LeaderEpoch(f.key.Log) > f.bounds.epoch {
		f.reset()
	}
	if f.startDue(now) {
		f.requestBounds(now)
	}
	return f.bounds != nil && now.Sub(f.bounds.verified) < MaxStale
}

func (f *Feed) startDue(now time.Time) bool {
	return f.bounds == nil || now.Sub(f.bounds.verified) >= MaxStale/2
}

// requestBounds returns the request for the bounds that is under way or has just failed, or sends one. All fetches that arrive while
// one is under way share the next.
func (f *Feed) requestBounds(now time.Time) *task {
	if f.probe.holds(now) {
		return f.probe
	}
	q, before := BoundsRequest{Log: f.key.Log, LastStable: f.key.Committed, LogStart: f.startDue(now)}, f.highWatermark()
	f.probe = f.start(now, func(ctx context.Context, t *task) {
		a := f.of.cfg.Source.Bounds(ctx, q)
		f.mu.Lock()
		defer f.mu.Unlock()
		defer t.wake()
		switch {
		case f.probe != t:
		case a.Code != 0:
			t.fail(a.Code)
		default:
			f.probe = nil
			f.note(&a, t.sent, time.Now(), before)
		}
	})
	return f.probe
}

func (f *Feed) highWatermark() int64 {
	if f.bounds == nil {
		return -1
	}
	return f.bounds.high
}

// note takes the bounds from a response, which vouches for the epoch and the log start at the time confirmed; before is the high watermark
// that was known when the request was sent. Another leader may have truncated the log and written it anew, and a log that has shrunk is
// another log whatever its epoch.
func (f *Feed) note(a *FetchResponse, sent, confirmed time.Time, before int64) {
	if plant.StaleEpoch && f.bounds != nil {
		f.bounds.epoch = a.Epoch
	}
	if f.bounds != nil && (a.Epoch != f.bounds.epoch || a.High < before) {
		f.reset()
	}
	if f.bounds == nil {
		if a.LogStart < 0 {
			return // the next request asks for all
		}
		f.bounds = &bounds{epoch: a.Epoch, lastStable: -1}
	}
	b := f.bounds
	b.high, b.lastStable = max(b.high, a.High), max(b.lastStable, a.LastStable) // responses overtake one another
	if b.end = b.high; f.key.Committed {
		b.end = b.lastStable
	}
	if sent.After(b.asked) {
		b.asked = sent
	}
	if a.LogStart >= 0 {
		b.verified = later(b.verified, confirmed)
	}
	if a.LogStart > b.logStart {
		b.logStart = a.LogStart
		f.drop(func(c *chunk) bool { return c.first < b.logStart })
		f.of.summaries.trim(f.key, b.epoch, b.logStart)
	}
}
