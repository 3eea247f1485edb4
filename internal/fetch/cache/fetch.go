package cache

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

// This file decides what goes into a Fetch response that the cache serves, and when that response is sent. A broker has its log at hand,
// and waits only for new records. The cache may also have to wait for records that it has yet to read from Kafka, and for the leader to
// confirm the log's *bounds*: the leader epoch, the log start offset and the log end. The client should still see fetch.min.bytes,
// fetch.max.wait.ms and the size limits behave as at a broker.
//
// For example, a consumer fetches one of eight virtual partitions at offset 1000, with fetch.min.bytes=1 and a wait of 500 ms. The real
// partition ends at 1200, and nothing is cached. The first pass over the request finds no bounds, and has them requested. Their arrival
// wakes the fetch, and the second pass begins a read at 1000. The third finds the consumer's records, the last of them at 1180. It appends
// a [Marker], a batch without data, at 1199, so that the consumer goes on at 1200, and the response is sent at once. If none of the 200
// records were this consumer's, the marker would be sent alone, no sooner than 25 ms after the fetch arrived.
//
// Each partition of the request is a [Part], and what the response will have for it is its [Result]. The steps are:
//
//  1. [Cache.Begin] finds the cached log of each part.
//  2. takeAll makes one pass. It discards the results of the pass before, takes what is in memory now (take.go), and has missing records
//     and bounds requested in the background. It never waits for Kafka.
//  3. waitUntil decides from that pass when the response is to be sent.
//  4. [Fetch.Await] sleeps until then, or until a request to Kafka ends, and goes back to step 2.
//  5. Once the time has come, Await reserves memory for the response ([Room]), and encodes the records that were selected by key range.
//  6. The caller writes the response, and calls [Fetch.Release].
//
// If a broker serves other partitions of the same request, package serve also uses [Fetch.Start], [Fetch.Hurry] and [Fetch.Shrink].
//
// The invariants are:
//
//   - Each pass checks every result against the log as it is known then. The leader epoch may change during the wait, and a result that was
//     simply kept could have records that the new leader has truncated. Only an empty result of an unchanged log is reused.
//   - A result *pins* the segments that hold its records, so that their memory is not reused before the response is written. A fetch that
//     waits for new records, bounds or room gives up its pins (putBack). Otherwise idle consumers could pin the whole cache.
//   - Only the first batch of a response may exceed a size limit, as at a broker (KIP-74). Without that exception a large batch would stop
//     its consumer for good.
//   - A response that would otherwise be empty waits beyond its deadline for records that Kafka already has. Without them it would look to
//     the application as if there were nothing to read.
//   - The waits for Kafka end at most 7 s after the deadline, or after a wait for room. Longer ones could outlast the client's request
//     timeout.
//
// A Fetch has no lock, and one goroutine uses it at a time. Reads and requests for bounds run on other goroutines, which use only its
// fields signal and released. The mutex of a logCache guards that log's segments, pins and readers. A pass takes it for one part at a time,
// and no lock is held during a wait or while records are encoded.

const (
	// markerWait is how long after its arrival a fetch below the log end is answered if it has only markers. A broker would respond at
	// once. But a consumer whose keys are silent on a busy topic would then fetch in a tight loop, for one marker after another.
	markerWait = 25 * time.Millisecond
	// verifyWait is how long a response waits for the leader to answer one request for bounds. A slow leader extends it.
	verifyWait = time.Second
	// recordsWait is how long a response that already has records or an error waits for other parts, whether for their bounds or their
	// records. It is short, so that one slow leader does not hold up the partitions of the others.
	recordsWait = 250 * time.Millisecond
	// readWait is how long a fetch waits beyond fetch.max.wait.ms for records that Kafka already has. That setting limits the wait for new
	// records; a broker does not count the time to read its disk either. A slow leader extends it.
	readWait = time.Second
	// maxSlack is the most by which a slow leader extends those waits. It keeps the response within the request timeouts of clients:
	// franz-go gives up 10 s after its fetch.max.wait.ms.
	maxSlack = 5 * time.Second
)

// Request is the part of a Fetch request that the cache serves.
type Request struct {
	Parts              []Part
	MinBytes, MaxBytes int
	Committed          bool   // the isolation level is read_committed
	Marker             Marker // the kind that the client can read; a filtered part always gets a progress marker
	MaxLaneRecords     int    // bounds the records of all lanes together; at least 1 if there is a lane
	// Fill is for consumers that have a fixed cost for each response, and so need full ones. The fetch then waits briefly for further
	// records that are being read. It also fills lanes closer to their size limits, at the risk of having to encode them twice.
	Fill bool
	// Reader identifies the consumer across its fetches, for example by a number for its connection. The cache tracks each reader's
	// position, so that it can keep the records that lie ahead of it.
	Reader uint64
	// Uncompressed is the set of codecs that must not be sent to this client. It gets such batches uncompressed.
	Uncompressed split.Codecs
	// Room must have space for the results before [Fetch.Await] returns them. If it is nil, there is no such limit.
	Room Room
}

// Room reserves memory for the results of a fetch, which the cache cannot evict until the response is written. Each call gives the total
// size in bytes, not an addition to the size of an earlier call.
type Room interface {
	// TryHold reserves the memory if that is possible without a wait, and reports whether it was.
	TryHold(size int) bool
	// Hold waits until it has reserved the memory. It fails only if ctx ends.
	Hold(ctx context.Context, size int) error
}

// Fetch is a request that is being answered. It is not safe for concurrent use, and its user must call [Fetch.Release] in the end.
type Fetch struct {
	Request
	cache      *Cache
	order      []int            // the indexes of Parts in the order in which they take records; nil: their own order
	pools      []pool           // the lanes that share their limits on records; see lane_pool.go
	laneBytes  map[[16]byte]int // the uncompressed bytes that the lanes of each topic have taken in this pass
	arrived    time.Time
	signal     chan struct{} // is signalled when a read or a request for bounds has ended for which a part waits
	released   atomic.Bool   // tells the reads at the end of a log that this fetch no longer waits for them
	size       int           // the bytes of all results
	quiet      bool          // none of the logs had grown within quietAfter when the fetch arrived
	waiting    bool          // the response is not about to be sent, so idle parts need not request bounds yet
	hurried    bool          // see [Fetch.Hurry]
	overshot   bool          // the encoded results were too large once, so passes no longer count on records to shrink
	rereads    bool          // records of an earlier pass were evicted, so reading more for Fill would only evict others
	hadAll     bool          // some pass had records and did not set state.more: it had all that it could take
	heldUntil  time.Time     // until when the response waits for the bounds that the last pass lacked
	readBudget int64         // how many more bytes of the cache the reads of this pass may take
	probes     []watch.Call  // the requests for log ends that this pass has collected, to be sent together
}

// Begin returns the fetch for a request that has arrived just now. The caller must not change req.Parts while the fetch uses them.
func (c *Cache) Begin(req Request) *Fetch {
	f := &Fetch{Request: req, cache: c, order: orderOf(req.Parts), arrived: time.Now(), signal: make(chan struct{}, 1)}
	for i := range req.Parts {
		if p := &req.Parts[i]; p.reads() {
			// All logs are looked up before any is read, because the size of a read depends on how many logs share the cache.
			p.log = f.logOf(p)
		}
	}
	addUpLanes(f.Parts)
	f.pools = poolsOf(f.Parts)
	f.quiet = f.allQuiet()
	return f
}

// limits returns the limits of the whole response. Lanes are selected by their uncompressed size, but the limits apply after encoding. So a
// pass counts on records to shrink, by compression or by sharing batches, until that has gone wrong once.
func (f *Fetch) limits() limits {
	return limits{
		bytes: f.MaxBytes, first: true, laneRecords: f.MaxLaneRecords, fill: f.Fill,
		compressed: f.Uncompressed == 0 && !f.overshot, merged: f.Fill && f.Uncompressed != 0 && !f.overshot,
	}
}

func (f *Fetch) logOf(p *Part) *logCache {
	k := keyOf(p.Bucket, f.Committed, f.Uncompressed)
	k.lanes = p.Lane != nil
	return f.cache.log(k)
}

// Start has the missing records and bounds requested from Kafka, and does not wait for them. It leaves no results, but [Fetch.Size] then
// tells how many bytes the cache could serve now.
func (f *Fetch) Start() {
	f.takeAll(time.Now(), f.limits())
	f.putBack()
}

// Hurry tells the fetch that the broker's part of the response is ready. From then on it waits only recordsWait for a slow part.
func (f *Fetch) Hurry() { f.hurried = true }

// Await fills in the results of the parts, and waits until the response is due or the deadline has passed. The response is *due* if there
// is a reason to send it other than the deadline, such as enough records or an error. Await may be called again.
//
// It waits beyond the deadline for records and bounds that Kafka already has: for a second or two, plus a few response times of a slow
// leader. It also waits for its [Room], which only ctx limits.
func (f *Fetch) Await(ctx context.Context, deadline time.Time) (due bool) {
	var timer *time.Timer
	f.waiting = true
	for {
		now := time.Now()
		f.waiting = f.waiting && now.Before(deadline)
		s := f.takeAll(now, f.limits())
		until, due := f.waitUntil(&s, deadline, now)
		// Idle parts have put off their requests for bounds. The response needs those now, so another pass sends the requests.
		if s.postponed && due {
			f.waiting = false
			continue
		}
		if !until.After(now) || ctx.Err() != nil {
			if f.Room != nil && !f.Room.TryHold(f.size) {
				f.putBack()
				if f.Room.Hold(ctx, f.size) != nil {
					// The context has ended. The results have no memory reserved, so they are emptied.
					f.Shrink(0)
					return due
				}
				// The results were given up for the wait, and must be taken again. The fetch now holds memory that others may need, so it
				// no longer waits for new records. It still waits for those that were evicted meanwhile.
				deadline = time.Now()
				continue
			}
			// The response goes out without some bounds. The client's next fetch may then use the request that is still in flight;
			// otherwise a client would never reach the end of a log whose leader is slower than this wait.
			if s.verifying && !now.Before(f.heldUntil) {
				f.carryOver()
			}
			// If the encoded records exceed a limit, one more pass selects them by their uncompressed size.
			if f.encodeSelections() || f.overshot {
				return due
			}
			f.overshot = true
			continue
		}
		// A part has left its records in the spill file while the fetch waits for bounds. No task is loading them, so nothing would signal
		// the fetch. It must wake when that wait ends, which is now if the bounds have arrived.
		if s.deferred {
			until = later(f.heldUntil, now)
		}
		// The pins are given up while the fetch waits for new records or for bounds. Otherwise it waits only for reads, and keeps its pins,
		// so that those reads cannot evict the records that it already has.
		if now.Before(deadline) || now.Before(f.heldUntil) {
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

// state sums up the results of one pass, for waitUntil.
type state struct {
	failed, records                bool          // some part has an error; some part has records
	counted                        int           // the bytes that count towards MinBytes
	more                           bool          // a log has records that the response lacks, so it should not wait for MinBytes
	backlog, reading               bool          // each is true if it is set for any part; see [Result]
	yields                         bool          // lanes of other logs wait for a read
	gap                            bool          // a part that was below the log end on arrival has a marker, and is not filtered
	deferred, postponed, verifying bool          // each is true if it is set for any part; see [Result]
	slack                          time.Duration // the longest extension of the wait that any part gets for a slow leader
}

// waitUntil returns when the response is to be sent, unless a later pass finds something new, and whether it is due then or has merely
// timed out. If no case applies, the fetch waits for new records until its deadline.
func (f *Fetch) waitUntil(s *state, deadline, now time.Time) (until time.Time, due bool) {
	until = deadline
	f.hadAll = f.hadAll || s.records && !s.more
	switch marked := f.arrived.Add(markerWait); {
	case s.failed && !s.records && s.backlog:
		// The other parts get a moment for their reads. Otherwise a part that fails in every fetch would keep them from their records.
		until, due = f.arrived.Add(recordsWait), true
	case s.failed:
		until, due = now, true
	case f.hadAll && s.reading && s.counted < f.MinBytes && !now.Before(deadline):
		// The fetch had records, and was waiting for MinBytes. At its deadline some are not in memory, as after an eviction, so it waits
		// until they have been read.
		until = deadline.Add(readWait + s.slack)
	case f.Fill && s.records && s.reading && !f.rereads:
		// There are records to send, but more are being read, and this consumer needs full responses.
		until, due = f.arrived.Add(recordsWait), true
	case s.records && (s.counted >= f.MinBytes || s.more):
		// There are enough bytes, or the client has a backlog, with which a broker would not make it wait either.
		until, due = now, true
	case s.gap && s.counted >= f.MinBytes:
		// Markers move the client on. They wait for markerWait in case a record follows, but not beyond the deadline.
		if due = !marked.After(deadline); due {
			until = marked
		}
	case !s.records && s.backlog && (f.hurried || s.yields):
		// Kafka has records for a part, but the broker's part of the response, or the lanes of other logs, must not wait long for them.
		until = f.arrived.Add(recordsWait)
	case !s.records && s.backlog:
		// Kafka has records for a part, and the response would be empty without them.
		until = deadline.Add(readWait + s.slack)
	}
	// Each new request for bounds moves heldUntil on, so several in a row need a limit of their own.
	if last := deadline.Add(2*verifyWait + maxSlack); f.heldUntil.After(last) {
		f.heldUntil = last
	}
	return later(until, f.heldUntil), due
}

// completes reports whether the response is about to be sent, and once had all the records that it could take. Any that are missing now
// belong in it, so readOn reads them even for a part that already has records and whose read exceeds its log's share of the cache.
func (f *Fetch) completes() bool { return f.hadAll && !f.waiting }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// takeAll makes one pass: it replaces the results of all parts with what the cache has now. The parts go in the order of their turns, and
// each gets what the earlier ones have left of the total limits. As at a broker, only the first batch of the response may exceed a limit.
func (f *Fetch) takeAll(now time.Time, total limits) (s state) {
	f.unpin()
	f.size, f.readBudget = 0, f.cache.cfg.CacheBytes/4
	clear(f.laneBytes)
	for i := range f.pools {
		s.yields = f.pools[i].handOut(total, f.arrived, now) || s.yields
	}
	var verifying time.Time
	for p := range f.inTurn {
		limit := total
		limit.bytes, limit.first = min(int(p.MaxBytes), total.bytes-f.size), total.first && f.size == 0
		limit.laneBytesTaken = f.laneBytes[p.Bucket.TopicID]
		// Records that are selected by key range are copied into memory of their own, so they have a further limit.
		if p.Ranges != nil {
			limit.bytes = min(limit.bytes, maxSelectedBytes-f.size)
		}
		// A fetch of many idle partitions is woken often. A part whose log has not changed keeps its empty result.
		if !f.stillRests(p) {
			f.take(p, limit, now)
		}
		f.countLaneBytes(p)
		f.size, total.laneRecords = f.size+p.Size, total.laneRecords-p.LaneRecords
		s.failed = s.failed || p.Code != 0
		s.records = s.records || p.Size > 0
		s.backlog = s.backlog || p.backlog
		s.reading = s.reading || p.reading
		// A part that has filled its own MaxBytes does not set more, since other parts could still add to the response. One that was cut
		// short by a smaller limit, that of the whole response, does.
		s.more = s.more || p.backlog || p.Limited || p.full && limit.bytes < int(p.MaxBytes)
		s.counted += p.Size
		if p.full {
			// A broker would fill the limit with the beginning of the next batch, and count those bytes towards MinBytes.
			s.counted += max(0, limit.bytes-p.Size)
		}
		s.deferred, verifying = s.deferred || p.deferred, later(verifying, p.verifying)
		s.postponed = s.postponed || p.postponed
		s.slack = max(s.slack, p.slack)
	}
	f.sendProbes()
	// The wait for bounds counts from the newest request. If there is none, verifying is zero, and heldUntil lies in the past.
	s.verifying = !verifying.IsZero()
	f.heldUntil = verifying.Add(verifyWait + s.slack)
	if s.records || s.failed || f.hurried {
		f.heldUntil = verifying.Add(recordsWait)
	}
	// Markers are added after all records. Only an empty response takes a batch that exceeds the limits, so an earlier marker could keep a
	// large batch out.
	for i := range f.Parts {
		p := &f.Parts[i]
		kind := f.Marker
		if p.Filtered() {
			kind = progressBatch
		}
		// A marker is of use only if the log is known to have nothing for the part for some offsets after its last record.
		if kind == NoMarker || p.Code != 0 || p.reached.offset <= p.after {
			continue
		}
		marker := kind.Append(p.marker[:0], p.reached.offset-1, p.reached.epoch)
		// A marker must fit both limits, unless it is the first batch of the response.
		if n := len(marker); total.first && f.size == 0 || p.Size+n <= int(p.MaxBytes) && f.size+n <= total.bytes {
			if p.Records == nil {
				p.Records = p.markerOnly[:0]
			}
			p.Records = append(p.Records, marker)
			p.Size += n
			p.marked = true
			f.size += n
			// The marker of a filtered part does not make the response due. Otherwise each batch that is produced would cause a response to
			// every worker of the partition.
			s.counted, s.gap = s.counted+n, s.gap || p.behind && !p.Filtered()
		}
	}
	return s
}

// take replaces the result of one part.
func (f *Fetch) take(p *Part, limit limits, now time.Time) {
	p.clear()
	// The log may have been removed from the cache since it was looked up. It is then created again.
	for p.reads() && !p.log.take(f, p, limit, now) {
		p.log = f.logOf(p)
	}
	p.furthest = max(p.furthest, p.reached.offset)
	// A result that ends before that of an earlier pass, at records that are not in memory, has lost them to eviction.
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

// Shrink takes the results again, with a total of at most maxBytes. There is no exception for a first batch, because the results follow the
// broker's records in the response. Shrink(0) empties them.
func (f *Fetch) Shrink(maxBytes int) {
	f.takeAll(time.Now(), limits{bytes: maxBytes, laneRecords: f.MaxLaneRecords})
	f.encodeSelections()
}

// putBack unpins the results of a fetch that goes on waiting. It also moves the reader's position back to their start. Otherwise eviction
// would take these records for delivered, and drop them first.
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

// Release ends the fetch, once its response has been written or given up. The records of its results must not be used afterwards.
func (f *Fetch) Release() {
	f.released.Store(true)
	f.cache.served.Add(uint64(f.size))
	f.size = 0
	f.unpin()
}
