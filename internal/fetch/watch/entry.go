package watch

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

const (
	// DeposedFor is how long Kafka must keep reporting a leader epoch below an earlier one before the log counts as restored from a
	// backup. Until then its leader may be a deposed one. It exceeds the default of broker.session.timeout.ms.
	DeposedFor = 10 * time.Second
	// maxShrinks bounds the shrinks that are remembered for a log.
	maxShrinks = 8
)

// Bounds is the state of a log. Within a generation no offset falls, and Start <= Stable <= High for those that are known.
type Bounds struct {
	Code  int16 // Kafka's; 0: the other fields count
	Epoch int32 // of the leader; -1: Kafka reports none
	// Generation changes whenever the log may have been rewritten: with the leader epoch, and when it shrinks. It is never 0, and means
	// nothing to another [Watch].
	Generation uint64
	// The log start offset, the last stable offset and the high watermark. Start and Stable may be old or -1 unless they were needed.
	Start, Stable, High int64
	// Requested is when the newest request was sent whose response had High; StableRequested likewise.
	Requested, StableRequested time.Time
	// Confirmed is when the leader last vouched for Epoch and Start.
	Confirmed time.Time
	// Grown is when High was first seen.
	Grown time.Time

	startRequested time.Time
}

func failure(code int16) Bounds {
	return Bounds{Code: code, Epoch: -1, Start: -1, Stable: -1, High: -1}
}

// shrink is a log that was found shorter than before under the same leader epoch, or under a lower epoch.
type shrink struct {
	epoch int32     // of the leader afterwards
	found time.Time // when the request was sent that showed it
}

// entry is the state of one real partition. Methods that do not take mu need it held.
type entry struct {
	log         fetch.Log
	generations *atomic.Uint64
	high        atomic.Int64 // equals bounds.High

	mu         sync.Mutex
	used       time.Time    // the entry may be dropped keptFor after it
	bounds     Bounds       // has an error code until the first response
	doubted    time.Time    // when a position of a higher epoch was first judged in this generation; zero: never
	lowerSince time.Time    // since when all listed epochs are below bounds.Epoch; zero: the last one was not
	shrinks    []shrink     // oldest first
	ends       []*endLookup // at most maxEnds, oldest first; one for each epoch and generation
	marks      marks
}

func newEntry(log fetch.Log, generations *atomic.Uint64, now time.Time) *entry {
	e := &entry{log: log, generations: generations, used: now, bounds: failure(codeNotLeader)}
	e.high.Store(-1)
	return e
}

func (e *entry) unused(now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return now.Sub(e.used) >= keptFor
}

func (e *entry) snapshot() Bounds {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.bounds
}

// noteListed takes a response to ListOffsets. Responses overtake one another, so it is compared with before, the bounds at the time when
// its request was sent.
func (e *entry) noteListed(r Response, before *Bounds, sent, now time.Time) Bounds {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.used = now
	switch b := &e.bounds; {
	case r.Code != 0:
		return failure(r.Code)
	case e.predatesShrink(sent):
		return failure(codeNotLeader)
	case b.Code != 0 || r.Epoch > b.Epoch:
		e.begin(r)
	case r.Epoch < b.Epoch:
		if e.lowerSince.IsZero() {
			e.lowerSince = now
		}
		if sent.Sub(e.lowerSince) < DeposedFor {
			return failure(codeNotLeader)
		}
		e.shrink(r, sent)
	case before.Generation == b.Generation && r.High < before.High:
		e.shrink(r, sent)
	}
	e.lowerSince = time.Time{}
	e.merge(r, sent, now, now)
	return e.bounds
}

// Fetched has the bounds in a response to Fetch that has no error.
type Fetched struct {
	Response
	// Sent is when the request was sent, or earlier. Confirmed is the time for which the response vouches for the epoch and the log start.
	Sent, Confirmed time.Time
	// Follower says that another replica than the leader has responded. It confirms nothing, and may lag.
	Follower bool
}

// Observe takes the bounds from a response to Fetch, and returns the generation of the log that it is from; 0 if that may be another
// than the present one.
func (w *Watch) Observe(log fetch.Log, f Fetched) (generation uint64) {
	e, now := w.entry(log), time.Now()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.used = now
	switch b := &e.bounds; {
	case e.predatesShrink(f.Sent) || f.Epoch < b.Epoch:
		return 0
	case b.Code != 0 || f.Epoch > b.Epoch:
		e.begin(f.Response)
	case !f.Follower && f.High < b.High && f.Sent.After(b.Grown):
		// The log has shrunk, or the high watermark lags after a restart. ListOffsets fails while it lags (KIP-207), so that decides.
		b.Requested = time.Time{}
		b.Confirmed = time.Time{}
		return 0
	}
	e.lowerSince = time.Time{}
	if f.Follower {
		f.Start, f.Sent = -1, time.Time{}
	}
	e.merge(f.Response, f.Sent, f.Confirmed, now)
	return e.bounds.Generation
}

func (e *entry) predatesShrink(sent time.Time) bool {
	return len(e.shrinks) > 0 && sent.Before(e.shrinks[len(e.shrinks)-1].found)
}

// begin starts a generation.
func (e *entry) begin(r Response) {
	e.bounds = Bounds{Epoch: r.Epoch, Generation: e.generations.Add(1), Start: -1, Stable: -1, High: -1}
	e.doubted = time.Time{}
	e.lowerSince = time.Time{}
	e.marks.truncate(r.High)
}

func (e *entry) shrink(r Response, sent time.Time) {
	e.shrinks = append(e.shrinks, shrink{r.Epoch, sent})
	if len(e.shrinks) > maxShrinks { // the second one stands for both
		e.shrinks[1].epoch = min(e.shrinks[0].epoch, e.shrinks[1].epoch)
		e.shrinks = e.shrinks[1:]
	}
	e.ends = nil // the numbers of epochs are issued again
	e.begin(r)
}

// merge adds a response of the present generation.
func (e *entry) merge(r Response, sent, confirmed, now time.Time) {
	b := &e.bounds
	b.Requested = later(b.Requested, sent)
	if r.Start >= 0 {
		b.Start = max(b.Start, r.Start)
		b.startRequested = later(b.startRequested, sent)
		b.Confirmed = later(b.Confirmed, confirmed)
	}
	if r.Stable >= 0 {
		b.StableRequested = later(b.StableRequested, sent)
	}
	// The offsets may come from several requests, in any order.
	if stable := max(b.Stable, r.Stable); stable >= 0 {
		b.Stable = max(stable, b.Start)
	}
	if high := max(r.High, b.Stable, b.Start); high > b.High {
		b.High, b.Grown = high, now
		e.high.Store(high)
	}
	e.marks.add(b.High, now.UnixMilli())
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
