package cache

import (
	"cmp"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/plant"
)

const (
	// MaxStale is how late a new leader epoch or log start offset may be noticed. A slow leader adds a few of its response times.
	MaxStale = time.Second
	// MaxAge is how long records may be served after compaction has erased them, and how long those that no reader needs are cached.
	MaxAge = time.Minute
)

// When the broker of a leader dies, Kafka takes seconds (broker.session.timeout.ms, 9 s) to elect another one. Clients learn nothing from an
// error meanwhile, and kafkajs rejoins its group at each, so requests are retried for that long instead.
const (
	LeaderWait    = 15 * time.Second
	LeaderBackoff = 100 * time.Millisecond
)

// bounds is the state of the watch that the cached records agree with. One value lasts for one generation of the log.
type bounds struct {
	generation                 uint64
	epoch                      int32
	high, lastStable, logStart int64
	end                        int64     // for the log's isolation level
	verified                   time.Time // when a response last confirmed epoch and logStart
	requested                  time.Time // when the newest request was sent whose response had the end
}

// followWatch takes the bounds from the watch, and forgets the log if it may have been rewritten.
func (l *logCache) followWatch() {
	known, ok := l.cache.cfg.Watch.Known(l.key.Log)
	if plant.StaleEpoch && ok && l.bounds != nil {
		l.bounds.generation, l.bounds.epoch = known.Generation, known.Epoch
	}
	if l.bounds != nil && (!ok || known.Generation != l.bounds.generation) {
		l.reset()
	}
	if !ok || known.Start < 0 || l.key.Committed && known.Stable < 0 {
		return
	}
	if l.bounds == nil {
		l.bounds = &bounds{generation: known.Generation, epoch: known.Epoch}
	}
	b := l.bounds
	b.high, b.lastStable = known.High, known.Stable
	b.end, b.requested = known.High, known.Requested
	if l.key.Committed {
		b.end, b.requested = known.Stable, known.StableRequested
	}
	b.verified = known.Confirmed
	if known.Start > b.logStart {
		b.logStart = known.Start
		l.drop(func(s *segment) bool { return s.firstRecord() < b.logStart })
		l.cache.refusals.forget(&l.key, 0, b.logStart)
		l.cache.summaries.trim(l.key.Key, b.epoch, b.logStart)
	}
}

// verified reports whether the cache may be used. It has the bounds requested again early, so that steady readers never wait for them.
func (l *logCache) verified(now time.Time) bool {
	l.followWatch()
	if !l.startDue(now) {
		return true
	}
	l.requestBounds(now)
	return l.bounds != nil && now.Sub(l.bounds.verified) < l.patience(MaxStale)
}

func (l *logCache) startDue(now time.Time) bool {
	return l.bounds == nil || now.Sub(l.bounds.verified) >= MaxStale/2
}

func (l *logCache) patience(base time.Duration) time.Duration {
	return l.cache.cfg.Watch.Patience(l.key.Log, base)
}

// requestBounds returns the request for the bounds that is in flight or has just failed, or begins one.
func (l *logCache) requestBounds(now time.Time) *task {
	if !l.probe.holds(now) {
		l.probe = &task{sent: now}
		l.sendProbe(l.probe, now)
	}
	return l.probe
}

// requestEnd is requestBounds for a fetch that has no use for a request from before a time. It is sent by [Fetch.sendProbes]. The watch
// merges the requests that are begun while one is in flight. If they began only at its end, they would miss the broker's next batch.
func (l *logCache) requestEnd(f *Fetch, since, now time.Time) *task {
	if t := l.probe; t.holds(now) && (t.code != 0 || t.leaderless || !t.sent.Before(since)) {
		return t
	}
	l.probe = &task{sent: now}
	f.probes = append(f.probes, l.callFor(l.probe, now))
	return l.probe
}

// sendProbes requests the ends of all parts together. One by one, the first few would get a batch of their own, and the others would wait
// for it. No lock is held.
func (f *Fetch) sendProbes() {
	if len(f.probes) > 0 && !f.cache.request(f.probes...) {
		for _, call := range f.probes {
			call.Done(watch.Bounds{Code: codeUnknown})
		}
	}
	f.probes = nil
}

func (l *logCache) sendProbe(t *task, now time.Time) {
	if !l.cache.request(l.callFor(t, now)) {
		t.fail(codeUnknown)
		t.wake()
	}
}

func (l *logCache) callFor(t *task, now time.Time) watch.Call {
	need := watch.Need{Since: now, Start: l.startDue(now), Stable: l.key.Committed}
	return watch.Call{Log: l.key.Log, Need: need, Done: func(b watch.Bounds) { l.endProbe(t, b.Code) }}
}

// request returns false after the cache or its watch was closed.
func (c *Cache) request(calls ...watch.Call) bool {
	return c.ctx.Err() == nil && c.cfg.Watch.Request(calls...)
}

// endProbe takes the result of a request for the bounds. The lock is not held.
func (l *logCache) endProbe(t *task, code int16) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events.Add(1)
	defer t.wake()
	switch {
	case l.probe != t:
	case code == 0:
		l.probe = nil
		l.followWatch()
	case code == codeNotLeader && time.Since(t.sent) < LeaderWait:
		t.leaderless = true
		time.AfterFunc(LeaderBackoff, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.sendProbe(t, time.Now())
		})
	default:
		t.fail(code)
	}
}

// noteRead gives the bounds in the response of a read to the watch, and reports whether the response is from the cached log.
func (l *logCache) noteRead(r *read, now time.Time) bool {
	resp := r.response
	if resp == nil {
		l.followWatch()
		return false
	}
	f := watch.Fetched{
		Epoch: resp.Epoch, Start: resp.LogStart, Stable: resp.LastStable, High: resp.High,
		Sent: r.sent, Confirmed: cmp.Or(resp.Received, now), Follower: resp.Follower,
	}
	if !resp.Sent.IsZero() && resp.Sent.Before(f.Sent) {
		f.Sent = resp.Sent
	}
	if r.chunks == nil {
		f.Confirmed = f.Sent // it has waited for seconds, at a leader that may have been deposed meanwhile without knowing
	}
	generation := l.cache.cfg.Watch.Observe(l.key.Log, f)
	l.followWatch()
	return l.bounds != nil && l.bounds.generation == generation
}
