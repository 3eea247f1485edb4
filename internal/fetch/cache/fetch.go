package cache

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

const (
	// markerWait is how long a fetch below the log end waits for a record once it has a marker. Kafka would respond at once; the pause
	// paces clients of silent buckets on a busy topic.
	markerWait = 25 * time.Millisecond
	// verifyWait is how long a response is held back for one request for the bounds of a partition. A slow leader extends it.
	verifyWait = time.Second
	// recordsWait replaces verifyWait for a response that has records or errors of other partitions.
	recordsWait = 250 * time.Millisecond
	// readWait is how long a fetch waits beyond its fetch.max.wait.ms for records that Kafka has. That setting bounds the wait for new
	// records, and a broker does not count the time of its disk either. A slow leader extends it.
	readWait = time.Second
	// maxSlack keeps a response within the request timeouts of clients; that of franz-go is 10 s beyond its wait.
	maxSlack = 5 * time.Second
)

// Request is the part of a Fetch request that the cache serves.
type Request struct {
	Parts              []Part
	MinBytes, MaxBytes int
	Committed          bool   // read_committed
	Marker             Marker // for buckets and lanes; a filtered part gets a progress marker
	MaxLaneRecords     int    // bounds the records of all lanes together; at least 1 if there is a lane
	// Fill is for consumers that pay for each response. It waits briefly for further records that are being read, and fills lanes closer
	// to their limits, at the risk of encoding them twice.
	Fill bool
	// Reader tells consumers apart, as the number of a connection does. The cache keeps the records that lie ahead of each.
	Reader uint64
	// Uncompressed has the codecs whose batches the client gets uncompressed.
	Uncompressed split.Codecs
	// Room must cover the results before they are kept. nil: there is no bound.
	Room Room
}

// Room is the memory for the results of a fetch, which the cache cannot evict. Sizes are in bytes, and do not add up.
type Room interface {
	// TryHold reports whether there is room without a wait.
	TryHold(size int) bool
	// Hold waits for room. It fails only if ctx ends.
	Hold(ctx context.Context, size int) error
}

// Fetch is a request that is being answered. It is for one goroutine, which calls [Fetch.Release] in the end.
type Fetch struct {
	Request
	cache      *Cache
	order      []int // see orderOf
	pools      []pool
	laneBytes  map[fetch.Log]int // uncompressed, of the present results
	arrived    time.Time
	signal     chan struct{} // a task has ended for which a part waits
	released   atomic.Bool
	size       int
	quiet      bool // no log had grown lately when the fetch arrived
	waiting    bool // the response is not due, so that idle parts need no bounds yet
	hurried    bool
	overshot   bool         // records have shrunk less than expected
	rereads    bool         // records of an earlier result have left the cache, so that filling would read in circles
	hadAll     bool         // the results once had records, and the logs no more
	heldUntil  time.Time    // how long the response waits at most for bounds that the last results lacked
	readBudget int64        // bytes of the cache for the reads of further parts
	probes     []watch.Call // of the present take, not sent yet
}

// Begin begins a fetch that has arrived just now. The fetch owns the parts.
func (c *Cache) Begin(req Request) *Fetch {
	f := &Fetch{Request: req, cache: c, order: orderOf(req.Parts), arrived: time.Now(), signal: make(chan struct{}, 1)}
	for i := range req.Parts {
		if p := &req.Parts[i]; p.reads() {
			p.log = f.logOf(p) // all of them first: the first read must know with how many it shares the cache
		}
	}
	f.pools = poolsOf(f.Parts)
	f.quiet = f.allQuiet()
	return f
}

func (f *Fetch) limits() limits {
	return limits{
		bytes: f.MaxBytes, first: true, laneRecords: f.MaxLaneRecords,
		compressed: f.Uncompressed == 0 && !f.overshot, merged: f.Fill && f.Uncompressed != 0 && !f.overshot,
	}
}

func (f *Fetch) logOf(p *Part) *logCache {
	k := keyOf(p.Bucket, f.Committed, f.Uncompressed)
	k.lanes = p.Lane != nil
	return f.cache.log(k)
}

// Start begins the requests to Kafka that the parts need, and sets [Fetch.Size] to that of the cached records. It leaves no results.
func (f *Fetch) Start() {
	f.takeAll(time.Now(), f.limits())
	f.putBack()
}

// Hurry says that the response has records from elsewhere, which must not wait long for a part.
func (f *Fetch) Hurry() { f.hurried = true }

// Await fills in the results of the parts, and waits for more until the response is due or the deadline has passed; it returns whether
// the response is due. It waits beyond the deadline, while records or bounds that Kafka has already are being read: for a second or two
// at most, plus a few response times of a slow leader. It also waits for its [Room]. It may be called again.
func (f *Fetch) Await(ctx context.Context, deadline time.Time) (due bool) {
	var timer *time.Timer
	f.waiting = true
	for {
		now := time.Now()
		f.waiting = f.waiting && now.Before(deadline)
		s := f.takeAll(now, f.limits())
		until, due := f.waitUntil(&s, deadline, now)
		if s.postponed && due {
			f.waiting = false
			continue
		}
		if !until.After(now) || ctx.Err() != nil {
			if f.Room != nil && !f.Room.TryHold(f.size) {
				f.putBack()
				if f.Room.Hold(ctx, f.size) != nil {
					f.Shrink(0)
					return due
				}
				deadline = time.Now() // room is not held for new records, but evicted ones are read again
				continue
			}
			if s.verifying && !now.Before(f.heldUntil) {
				f.carryOver()
			}
			if f.encodeSelections() || f.overshot {
				return due
			}
			f.overshot = true
			continue
		}
		if s.deferred {
			until = later(f.heldUntil, now) // at once if the bounds have arrived
		}
		if now.Before(deadline) || now.Before(f.heldUntil) { // else only reads are awaited, which must not evict the results
			f.putBack()
		}
		if timer == nil {
			timer = time.NewTimer(until.Sub(now))
			defer timer.Stop()
		} else {
			timer.Reset(until.Sub(now))
		}
		select {
		case <-f.signal:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
}

// state sums up the results of the parts.
type state struct {
	failed, records                bool
	counted                        int           // bytes that count towards MinBytes
	more                           bool          // the log has records that the response lacks
	backlog, reading               bool          // see Result
	gap                            bool          // a part that came below the end has a marker
	deferred, postponed, verifying bool          // see Result
	slack                          time.Duration // the most that a slow leader adds to the wait of a part
}

// waitUntil returns when the response goes out unless the fetch is signalled, and whether it is due by then rather than timed out.
func (f *Fetch) waitUntil(s *state, deadline, now time.Time) (until time.Time, due bool) {
	until = deadline
	f.hadAll = f.hadAll || s.records && !s.more
	switch marked := f.arrived.Add(markerWait); {
	case s.failed && !s.records && s.backlog: // a part that fails in each fetch must not keep the others from their records
		until, due = f.arrived.Add(recordsWait), true
	case s.failed:
		until, due = now, true
	case f.hadAll && s.reading && s.counted < f.MinBytes && !now.Before(deadline):
		until = deadline.Add(readWait + s.slack) // records have left the cache during the wait
	case f.Fill && s.records && s.reading && !f.rereads:
		until, due = f.arrived.Add(recordsWait), true
	case s.records && (s.counted >= f.MinBytes || s.more):
		until, due = now, true
	case s.gap && s.counted >= f.MinBytes:
		if due = !marked.After(deadline); due {
			until = marked
		}
	case !s.records && s.backlog && f.hurried:
		until = f.arrived.Add(recordsWait)
	case !s.records && s.backlog:
		until = deadline.Add(readWait + s.slack)
	}
	if last := deadline.Add(2*verifyWait + maxSlack); f.heldUntil.After(last) { // after several requests in a row
		f.heldUntil = last
	}
	return later(until, f.heldUntil), due
}

// completes reports whether the response is due and its results had reached the end before, so that a backlog belongs into it.
func (f *Fetch) completes() bool { return f.hadAll && !f.waiting }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// takeAll makes the results anew, in the order of the parts' turns. As at Kafka, only the first batch of the response may exceed a limit.
func (f *Fetch) takeAll(now time.Time, total limits) (s state) {
	f.unpin()
	f.size, f.readBudget = 0, f.cache.cfg.CacheBytes/4
	clear(f.laneBytes)
	for i := range f.pools {
		f.pools[i].level(total, now)
	}
	var verifying time.Time
	for p := range f.inTurn {
		limit := total
		limit.bytes, limit.first = min(int(p.MaxBytes), total.bytes-f.size), total.first && f.size == 0
		limit.laneBytesTaken = f.laneBytes[p.Bucket.Log]
		if p.Ranges != nil {
			limit.bytes = min(limit.bytes, maxSelectedBytes-f.size)
		}
		if !f.stillRests(p) {
			f.take(p, limit, now)
		}
		f.countLaneBytes(p)
		f.size, total.laneRecords = f.size+p.Size, total.laneRecords-p.LaneRecords
		s.failed = s.failed || p.Code != 0
		s.records = s.records || p.Size > 0
		s.backlog = s.backlog || p.backlog
		s.reading = s.reading || p.reading
		s.more = s.more || p.backlog || p.Limited || p.full && limit.bytes < int(p.MaxBytes)
		s.counted += p.Size
		if p.full {
			s.counted += max(0, limit.bytes-p.Size) // a broker fills the limit with a part of the next batch
		}
		s.deferred, verifying = s.deferred || p.deferred, later(verifying, p.verifying)
		s.postponed = s.postponed || p.postponed
		s.slack = max(s.slack, p.slack)
	}
	f.sendProbes()
	s.verifying = !verifying.IsZero()
	f.heldUntil = verifying.Add(verifyWait + s.slack)
	if s.records || s.failed || f.hurried {
		f.heldUntil = verifying.Add(recordsWait)
	}
	for i := range f.Parts { // markers come second, so that they keep no first batch out
		p := &f.Parts[i]
		kind := f.Marker
		if p.Filtered() {
			kind = progressBatch
		}
		if kind == NoMarker || p.Code != 0 || p.reached.offset <= p.after {
			continue
		}
		marker := kind.Append(p.marker[:0], p.reached.offset-1, p.reached.epoch)
		if n := len(marker); total.first && f.size == 0 || p.Size+n <= int(p.MaxBytes) && f.size+n <= total.bytes {
			if p.Records == nil {
				p.Records = p.markerOnly[:0]
			}
			p.Records = append(p.Records, marker)
			p.Size += n
			p.marked = true
			f.size += n
			s.counted, s.gap = s.counted+n, s.gap || p.behind && !p.Filtered() // or each batch would wake every worker
		}
	}
	return s
}

func (f *Fetch) take(p *Part, limit limits, now time.Time) {
	p.clear()
	for p.reads() && !p.log.take(f, p, limit, now) {
		p.log = f.logOf(p)
	}
	p.furthest = max(p.furthest, p.reached.offset)
	f.rereads = f.rereads || p.backlog && p.reached.offset < p.furthest
	if p.backlog || !p.verifying.IsZero() {
		p.slack = min(p.log.patience(0), maxSlack)
	}
}

// Size returns the bytes of records in all results.
func (f *Fetch) Size() int { return f.size }

// HasRecords reports whether the results have more than markers.
func (f *Fetch) HasRecords() bool {
	return slices.ContainsFunc(f.Parts, func(p Part) bool { return p.HasRecords() })
}

// Shrink makes the results anew, with so many bytes at most: they follow other records in the response.
func (f *Fetch) Shrink(maxBytes int) {
	f.takeAll(time.Now(), limits{bytes: maxBytes, laneRecords: f.MaxLaneRecords})
	f.encodeSelections()
}

// putBack releases the results of a fetch that goes on waiting. Its reader still needs their records.
func (f *Fetch) putBack() {
	for i := range f.Parts {
		if p := &f.Parts[i]; p.pinned != nil {
			p.log.mu.Lock()
			p.log.rewind(f.readerOf(p), p)
			p.log.mu.Unlock()
		}
	}
	f.unpin()
}

func (f *Fetch) unpin() {
	for i := range f.Parts {
		f.Parts[i].unpin()
	}
}

// Release says that the response has been written, or will not be.
func (f *Fetch) Release() {
	f.released.Store(true)
	f.cache.served.Add(uint64(f.size))
	f.size = 0
	f.unpin()
}
