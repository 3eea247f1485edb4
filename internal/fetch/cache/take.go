package cache

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Part is one partition of a [Fetch], as the client sees it.
type Part struct {
	// Topic and Partition are the names that the client uses, for log lines.
	Topic     string
	Partition int32
	Bucket    fetch.Bucket
	// Ranges selects the records of a Bucket with the zero Rule by their slots; at least one, and none is empty. The slice must not change.
	Ranges []keyrange.Range
	Lane   *Lane      // nil: the part is none
	Order  order.Rule // of a lane
	// Blank says that the part has no log, and never a record.
	Blank bool
	// Turn orders the parts when they take their records: the lowest goes first, and of equal ones the lowest lane or the first of the request.
	Turn uint64
	// Client has sent the fetch. A filtered part needs none.
	Client      Client
	Offset      int64
	LeaderEpoch int32 // that the client knows; -1: none
	MaxBytes    int32
	// Optional allows a response to omit the part while it has no records, which spares a request for the end of the log.
	Optional bool
	// Refused is Kafka's code for a part that is not to be read. Then the fields above do not count.
	Refused int16

	Result

	log    *logCache
	since  time.Time // see logCache.arrival
	rest   rest
	idleAt *read // the last one with which it has waited for a record
	// maxRecords is Lane.MaxRecords, or the lane's part of a pool; 0: it yields.
	maxRecords int
	// partitions is the sum of the fetch's lanes of this topic.
	partitions float64
	// furthest is the highest offset that a result of this fetch has reached.
	furthest int64
	// behind says that the offset was below the end of the log when the fetch arrived; it is final once ended is set.
	behind, ended bool
	// scanned is how far the log of scannedIn has no record of Ranges. A bucket has its empty ranges for that.
	scanned   position
	scannedIn *bounds
	// At the end of a log most results are a marker alone, which these two hold without an allocation.
	marker     [maxMarkerBytes]byte
	markerOnly [1][]byte
}

// Result is the response for a [Part].
type Result struct {
	Code    int16    // Kafka's; 0: none
	Records [][]byte // whole batches, in pieces, the marker included; valid until [Fetch.Release]
	Size    int      // of Records, in bytes
	// Omit says that the part is to be left out of the response; only an Optional part is.
	Omit bool
	// High, LastStable and LogStart are -1 where the leader has not confirmed them in time; there are no records then.
	High, LastStable, LogStart int64
	// LaneRecords counts the records of a lane. Limited says that a limit on that count has kept further ones out.
	LaneRecords int
	Limited     bool

	marked  bool     // Records ends with a marker
	after   int64    // the offset after the last record
	reached position // from after up to here the log has no record of the part
	full    bool     // the next batch exceeds a limit
	backlog bool     // the log goes on after reached, with records that are not in memory
	reading bool     // the read of the backlog is admitted; only then will a wait bring its records
	// deferred says that the records after reached stay in the spill file while the fetch waits for bounds.
	deferred bool
	// verifying is when the request was sent without which the result lacks bounds; zero: there is none.
	verifying time.Time
	slack     time.Duration     // that a slow leader adds to the wait
	postponed bool              // the result lacks bounds, which are not requested before the response is due
	pinned    []*segment        // in which the records lie
	selected  []split.Selection // by pinned, until they are encoded
	expected  int               // the part of Size that stands for selected
	encoded   *region           // has the selected records
}

// limits says how much a part may take.
type limits struct {
	bytes       int
	first       bool // the first batch may be larger
	laneRecords int
	compressed  bool // lanes may count on their records to shrink as they did last time
	merged      bool // lanes may count on their uncompressed records to share batches
	fill        bool // see [Request.Fill]
	// laneBytesTaken is the uncompressed size of the results that lanes of the part's topic have got before it.
	laneBytesTaken int
}

// take fills in the result of a part from the cache. It does not wait: missing records and bounds are requested in the background, and the
// fetch is signalled when they arrive. false: the log has been removed from the cache.
func (l *logCache) take(f *Fetch, p *Part, limit limits, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.removed {
		return false
	}
	l.used = now
	l.indexBy(p.Order)
	if p.since.IsZero() {
		p.since = l.arrival(f, p)
	}
	resting := l.rests(f, p)
	if resting && p.rest.tail != nil && p.rest.tail == l.reads[l.bounds.end] && p.rest.tail.code == 0 {
		p.reached = p.rest.at
		l.addBounds(f, p, resting, now)
		return true
	}
	p.rest = rest{}
	if !resting && !l.verified(now) {
		p.Code = p.verify(l.requestBounds(now), f.signal)
		return true
	}
	b := l.bounds
	p.Code = b.refuses(p)
	if p.Code != 0 {
		return true
	}
	if p.scannedIn == b {
		p.reached = p.scanned
	}
	switch {
	case !l.passDeleted(f, p, now):
		return true
	case p.Lane != nil:
		l.collectLane(p, limit, now)
		l.noteUnread(f.Reader, p, now)
	default:
		l.collect(p, limit, now)
	}
	if p.Ranges != nil && p.Size == 0 {
		p.scanned, p.scannedIn = p.reached, b
	}
	l.track(f.readerOf(p), p, now)
	if code := l.readOn(f, p, now); code != 0 && p.Size == 0 && (code != codeOutOfRange || p.Lane == nil || p.Lane.Whole) {
		p.Code = code
		return true
	}
	l.addBounds(f, p, resting, now)
	return true
}

// addBounds completes a result, or empties one that has reached an end which is too old.
func (l *logCache) addBounds(f *Fetch, p *Part, resting bool, now time.Time) {
	b := l.bounds
	if resting && p.Size == 0 && p.reached.offset == b.end && !p.withheld(b) {
		p.rest = rest{tail: l.reads[b.end], at: p.reached, events: l.events.Load()}
	}
	fresh := !b.requested.Before(p.since) || plant.StaleEnd
	if resting && p.since.Sub(b.verified) >= MaxStale/2 {
		fresh = false
	}
	if !p.ended {
		p.behind, p.ended = p.Offset < b.end, fresh
	}
	if !fresh && p.reached.offset >= b.end {
		l.awaitEnd(f, p, resting, now)
		return
	}
	p.High = b.high
	p.LastStable = b.lastStable
	p.LogStart = b.logStart
}

// clear empties a result that has no pins.
func (p *Part) clear() {
	p.Result = Result{Code: p.Refused, High: -1, LastStable: -1, LogStart: -1, after: p.Offset, reached: position{p.Offset, -1}}
}

// unpin releases the memory of a result.
func (p *Part) unpin() {
	if p.pinned != nil {
		p.log.mu.Lock()
		p.unpinLocked()
		p.log.mu.Unlock()
	}
	if p.encoded != nil {
		p.log.cache.arena.free(p.encoded)
		p.encoded, p.Records = nil, nil
	}
}

func (p *Part) unpinLocked() {
	for _, s := range p.pinned {
		p.log.cache.unpin(s)
	}
	p.pinned = nil
	p.selected = nil
	p.Records = nil
}

// readOn has the log read after the records of a result, and returns the error of the read for which the part waits.
func (l *logCache) readOn(f *Fetch, p *Part, now time.Time) (code int16) {
	if p.withheld(l.bounds) {
		return 0
	}
	bucket, offset := p.Bucket.Index, p.reached.offset
	if offset >= l.bounds.end && !p.full {
		r := l.read(offset, anyOffsets, f.arrived, now)
		if offset > l.bounds.high {
			return p.verify(&r.task, f.signal) // only the leader knows whether that is out of range
		}
		return r.awaitRecords(p, newIdlePart(f, p))
	}
	// Each read brings at least one batch, and those of all parts may be more than the cache holds. The first parts go first.
	_, takes := l.plan(anyOffsets)
	admitted := f.readBudget > 0 && (p.Size == 0 || takes <= l.cache.share() || f.completes())
	f.readBudget -= takes
	switch {
	case p.full && admitted:
		l.readAhead(bucket, offset, takes, now)
	case admitted && now.Before(f.heldUntil) && l.buckets[bucket].find(offset, l.readAfter(now)) != nil:
		// The segment is spilled, and the response cannot go out yet. Segments that do not fit into memory together would evict each other
		// in a busy loop.
		p.deferred = true
	case admitted:
		t := l.load(bucket, offset, f.arrived, now)
		if r := l.reads[offset]; r != nil && t == &r.task && t.code == 0 {
			r.awaited = true
			l.readAhead(bucket, offset, takes, now)
		}
		code = t.await(f.signal)
	}
	p.backlog = code == 0 && !p.full
	p.reading = p.backlog && admitted
	return code
}

// verify has the part wait for a task, and returns the task's error.
func (p *Part) verify(t *task, signal chan<- struct{}) int16 {
	code := t.await(signal)
	if code == 0 {
		p.verifying = t.sent
	}
	return code
}

// refuses returns the code for a part that cannot be read from this log. The epoch is compared each time, since it may change while a
// fetch waits, and the client must then check its position (KIP-320).
func (b *bounds) refuses(p *Part) int16 {
	switch known := p.LeaderEpoch >= 0 && b.epoch >= 0; {
	case known && p.LeaderEpoch < b.epoch:
		return codeFencedEpoch
	case known && p.LeaderEpoch > b.epoch:
		return codeNotLeader // librdkafka would hand UNKNOWN_LEADER_EPOCH to its application
	case p.Offset < 0:
		return codeOutOfRange
	}
	return 0
}

// collect takes the records in memory from p.reached on.
func (l *logCache) collect(p *Part, limit limits, now time.Time) {
	b := &l.buckets[p.Bucket.Index]
	for {
		s := b.find(p.reached.offset, l.readAfter(now))
		if s == nil || s.memory == nil && !s.passedAt(p.reached.offset) {
			return
		}
		s.used = l.cache.clock.Add(1)
		left := limits{bytes: limit.bytes - p.Size, first: limit.first && p.Size == 0}
		if s.index != nil {
			p.full = !p.selectFrom(s, left)
		} else {
			p.full = !p.takeFrom(s, left)
		}
		if p.full {
			return
		}
		p.reached = b.empty.skip(s.end())
	}
}

// takeFrom adds the batches of a segment to a part's result, and reports whether none is left.
func (p *Part) takeFrom(s *segment, limit limits) (whole bool) {
	i := s.batchAt(p.reached.offset)
	if p.Size > 0 && i < len(s.batches) && s.batches[i].First < p.after {
		return false // two reads have merged these records differently; clients skip repeated ones only at the start of a response
	}
	start, end, after, whole := s.batchesFrom(i, limit)
	if end > start {
		p.Records = s.memory.appendRange(p.Records, start, end)
		p.add(s, end-start, after)
	}
	return whole
}

// add notes size bytes of a segment's records in a result, which end before the offset after.
func (p *Part) add(s *segment, size int, after int64) {
	s.pins++
	p.pinned = append(p.pinned, s)
	p.Size += size
	p.after = after
	p.reached = position{after, -1}
}
