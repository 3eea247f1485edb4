package rate

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// saved is the time whose unused share a bucket keeps. It makes up for a fetch that comes late.
	saved = 200 * time.Millisecond
	// minSpan and maxSpan bound the time whose share one response may have.
	minSpan = 100 * time.Millisecond
	maxSpan = 10 * time.Second
	// readerLasts is how long a connection counts after its last fetch with records.
	readerLasts = 2 * time.Second
	// A daemon that uses all of its share asks for firstStep of the rate more, and for stepGrowth times as much in each further round. So
	// one whose members are nearly saturated takes little that others could use, and one with a new backlog has its part in a second or two.
	firstStep  = 0.005
	stepGrowth = 3
)

// LongestTurn bounds the wait for a record of one among so many places with a backlog. The members take turns, and at worst one of them
// has all places, which take turns too. It is 0 without a rate.
func LongestTurn(rate int32, members, places int) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(members) * max(minSpan, time.Duration(places)*time.Second/time.Duration(rate))
}

// Reader is the state of one connection. The zero value is that of a new one. It is for one goroutine.
type Reader struct {
	span     time.Duration // see [Bucket.Most]
	servedAt time.Time
	worked   time.Duration // the longest recent time from a response with records to the next fetch
	working  bool          // that fetch has yet to come
	trails   bool          // its last response has not taken it past another reader of the same place
}

// Arrived takes the time of a fetch.
func (r *Reader) Arrived(now time.Time) {
	if r.working {
		// A client that fetches one response ahead shows no time after it has had to wait.
		r.worked = min(max(now.Sub(r.servedAt), r.worked*7/8), maxSpan)
		r.working = false
	}
}

// served resizes the reader's responses after one. full says that it could have had more records, and unusedAt when a part of the share
// was last lost. Responses are thus as small as they can be while the whole share is used.
func (r *Reader) served(full bool, unusedAt, now time.Time) {
	span := max(r.span, minSpan)
	switch {
	case !unusedAt.After(r.servedAt):
		span -= span / 16
	case full:
		span += span / 2
	}
	*r = Reader{span: min(span, r.worked), servedAt: now, worked: r.worked, working: true}
}

// Bucket is one daemon's share of a group's rate. The zero value has none. It is safe for concurrent use.
type Bucket struct {
	mu       sync.Mutex
	share    float64
	until    time.Time // the end of its lease
	records  float64   // that may be served at once; negative: a debt
	at       time.Time // of that figure
	unusedAt time.Time // when it last could not keep its gain
	waiters  []*waiter // the one that was served least recently first

	// Since the last demand:
	since           time.Time
	accrued, unused float64
	waited          bool    // a fetch has had to wait
	spare           float64 // see [Grant.Spare]; it is kept for one round

	step    float64 // by which part of the rate the last demand has exceeded the share
	readers map[*Reader]time.Time
	turns   map[Place]*turns
}

type waiter struct {
	servedAt time.Time
	wake     chan struct{} // capacity 1
}

// advance adds the share up to a time.
func (b *Bucket) advance(now time.Time) {
	end := now
	if b.until.Before(now) {
		end = b.until
	}
	gain := b.share * max(end.Sub(b.at), 0).Seconds()
	if !now.Before(b.until) {
		b.share = 0
	}
	kept := min(b.records+gain, b.share*saved.Seconds()+b.spare)
	b.accrued += gain
	if lost := min(b.records+gain-kept, gain); lost > 0 {
		b.unused += lost
		b.unusedAt = now
	}
	b.records, b.at = kept, now
}

// Grant sets the share, for a [Lease] from the time at which it was asked for.
func (b *Bucket) Grant(g Grant, asked time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.advance(time.Now())
	b.share, b.until = g.Share, asked.Add(Lease)
	b.spare = g.Spare
	b.records += g.Spare
	b.wakeFirst()
}

func (b *Bucket) wakeFirst() {
	if len(b.waiters) > 0 {
		select {
		case b.waiters[0].wake <- struct{}{}:
		default:
		}
	}
}

// Most returns how many records the next response to a reader may have; at least 1.
func (b *Bucket) Most(r *Reader) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	most := max(int(b.share*max(r.span, minSpan).Seconds()), 1)
	if r.trails {
		return 2 * most
	}
	return most
}

// Take waits until a response with so many records may be sent, and reports false if ctx ends first. The reader keeps its place for its
// next fetch then. full says that [Bucket.Most] has kept further records out.
func (b *Bucket) Take(ctx context.Context, r *Reader, records int, full bool) bool {
	w := &waiter{r.servedAt, make(chan struct{}, 1)}
	b.mu.Lock()
	defer b.mu.Unlock()
	at := slices.IndexFunc(b.waiters, func(o *waiter) bool { return o.servedAt.After(w.servedAt) })
	if at < 0 {
		at = len(b.waiters)
	}
	b.waiters = slices.Insert(b.waiters, at, w)
	taken := b.await(ctx, w)
	b.waiters = slices.DeleteFunc(b.waiters, func(o *waiter) bool { return o == w })
	b.wakeFirst()
	if b.readers == nil {
		b.readers = make(map[*Reader]time.Time)
	}
	b.readers[r] = b.at
	if taken {
		b.records -= float64(records)
		r.served(full, b.unusedAt, b.at)
	}
	return taken
}

// await releases the lock until the waiter is the first, and the bucket has a share and no debt.
func (b *Bucket) await(ctx context.Context, w *waiter) bool {
	for {
		b.advance(time.Now())
		var paid <-chan time.Time
		switch mayGo := b.waiters[0] == w && b.share > 0; {
		case mayGo && b.records >= 0:
			return true
		case ctx.Err() != nil:
			return false
		case mayGo:
			paid = time.After(time.Duration(min(-b.records/b.share, Lease.Seconds())*float64(time.Second)) + time.Microsecond)
		}
		b.waited = true
		b.mu.Unlock()
		select {
		case <-paid:
		case <-w.wake:
		case <-ctx.Done():
		}
		b.mu.Lock()
	}
}

// Demand ends a round. A share above the group's present rate is cut at once.
func (b *Bucket) Demand(rate float64) Demand {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	b.advance(now)
	b.share = min(b.share, rate)
	maps.DeleteFunc(b.readers, func(_ *Reader, at time.Time) bool { return now.Sub(at) > readerLasts })
	maps.DeleteFunc(b.turns, func(_ Place, t *turns) bool { return t.expire(now) })
	d := Demand{Holds: b.share, Readers: max(len(b.readers), len(b.waiters))}
	if elapsed := now.Sub(b.since).Seconds(); elapsed > 0 {
		d.Used = (b.accrued - b.unused) / elapsed
	}
	switch {
	case b.share == 0 && d.Readers > 0:
		b.step = 1
		d.Wants = rate
	case b.share == 0 || b.unused > 0:
		b.step = 0
		d.Wants = (b.share + d.Used) / 2
	case !b.waited:
		d.Wants = b.share
	default:
		d.Waits = true
		b.step = min(max(firstStep, stepGrowth*b.step), 1)
		d.Wants = b.share + b.step*rate
	}
	for at, t := range b.turns {
		if t.shared() {
			d.Shared = max(d.Shared, at.ClientID)
		}
	}
	b.since, b.accrued, b.unused = now, 0, 0
	b.spare, b.waited = 0, len(b.waiters) > 0
	return d
}
