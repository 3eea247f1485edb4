package cache

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Part is one virtual partition of a [Fetch].
type Part struct {
	// Topic and Partition are the names that the client uses, for log lines.
	Topic     string
	Partition int32
	Bucket    fetch.Bucket
	// Ranges selects the records of a Bucket with the zero Rule by their slots. The cache keeps the slice, and nobody changes it.
	Ranges []keyrange.Range
	// FailOnDataLoss refuses an offset below the log start unless the deleted offsets are known to have had no record of the bucket.
	FailOnDataLoss bool
	Offset         int64
	LeaderEpoch    int32 // that the client knows; -1: none
	MaxBytes       int32
	// Optional allows a response to omit the part while it has no records, which spares a request for the end of the log.
	Optional bool
	// Refused is Kafka's code for a part that is not to be read. Then the fields above do not count.
	Refused int16

	Result

	feed *Feed
	// behind says that the offset was below the end of the log when the fetch arrived; it is final once ended is set.
	behind, ended bool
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

	after   int64    // the offset behind the last record
	reached position // from after up to here the log has no record of the virtual partition
	full    bool     // the next batch exceeds a limit
	backlog bool     // the log goes on behind reached, and is being read
	// verifying is when the request was sent without which the result lacks bounds; zero: there is none.
	verifying time.Time
	pinned    []*chunk // in which the records lie
}

// limits says how much a part may take.
type limits struct {
	bytes int
	first bool // the first batch may be larger
}

// take fills in the result of a part from the cache. It does not wait: missing records and bounds are requested in the background, and the
// fetch is told of the responses. false: the feed has been removed.
func (f *Feed) take(fetch *Fetch, p *Part, limit limits, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.removed {
		return false
	}
	f.used = now
	if !f.verified(now) {
		p.Code = p.verify(f.requestBounds(now), fetch.news)
		return true
	}
	b, sub := f.bounds, p.Bucket.Index
	if p.Code = b.refuses(p); p.Code != 0 {
		return true
	}
	if p.reached = f.empty[sub].skip(p.reached); p.reached.offset < b.logStart && !f.passDeleted(fetch, p, sub, now) {
		return true
	}
	size := f.collect(p, sub, limit, now)
	f.readers[sub].offset, f.readers[sub].at = p.reached.offset, now
	if p.full {
		f.readAhead(p.reached.offset, now)
	} else if code := f.readOn(fetch, p, now); code != 0 && size == 0 {
		p.Code = code
		return true
	}
	if p.full || p.backlog {
		f.lag(now)
	}
	fresh := !b.asked.Before(fetch.arrived) || plant.StaleEnd
	if !p.ended {
		p.behind, p.ended = p.Offset < b.end, fresh
	}
	if !fresh && p.reached.offset >= b.end {
		// Not even the records: an application that compares the last one with the high watermark would stop there.
		f.unpin(p.pinned)
		p.clear()
		p.Code = p.verify(f.requestBounds(now), fetch.news)
		return true
	}
	p.High, p.LastStable, p.LogStart = b.high, b.lastStable, b.logStart
	return true
}

// clear empties the result.
func (p *Part) clear() {
	p.Result = Result{Code: p.Refused, High: -1, LastStable: -1, LogStart: -1, after: p.Offset, reached: position{p.Offset, -1}}
}

// readOn has the log read behind the cached records, and returns the error of that read.
func (f *Feed) readOn(fetch *Fetch, p *Part, now time.Time) (code int16) {
	t := f.read(p.reached.offset, fetch.arrived, now)
	if p.reached.offset > f.bounds.high {
		return p.verify(t, fetch.news) // only the leader knows whether that is out of range
	}
	code = t.await(fetch.news)
	p.backlog = code == 0 && p.reached.offset < f.bounds.end
	return code
}

// verify has the part wait for a task, and returns the task's error.
func (p *Part) verify(t *task, news chan<- struct{}) int16 {
	code := t.await(news)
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

// collect takes the cached batches of a sub-index from p.reached on, and returns their size.
func (f *Feed) collect(p *Part, sub int32, limit limits, now time.Time) int {
	for {
		c := f.find(p.reached.offset, now)
		if c == nil {
			return p.Size
		}
		c.used = f.of.clock.Add(1)
		batches, after, whole := from(&c.shares[sub], p.reached.offset, limit.bytes-p.Size, limit.first && p.Size == 0)
		if len(batches) > 0 {
			c.pins++
			p.pinned, p.Records, p.Size = append(p.pinned, c), append(p.Records, batches), p.Size+len(batches)
			p.after, p.reached = after, position{after, -1}
		}
		if p.full = !whole; p.full {
			return p.Size
		}
		p.reached = f.empty[sub].skip(c.end())
	}
}

// passDeleted decides on a fetch below the log start. It moves p.reached there and returns true, or the part has an error or waits.
func (f *Feed) passDeleted(fetch *Fetch, p *Part, sub int32, now time.Time) bool {
	deleted, start := summary.Span{From: p.reached.offset, To: f.bounds.logStart}, position{f.bounds.logStart, -1}
	verdict, t := f.judge(f.key.Committed, sub, deleted, now)
	switch {
	case t != nil:
		p.Code = p.verify(t, fetch.news)
		return false
	case verdict == summary.Empty:
		f.empty[sub].add(stretch{deleted.From, start})
	case verdict == summary.HasRecords || p.FailOnDataLoss:
		p.Code = codeOutOfRange
		return false
	case f.readers[sub].unverified != p.Offset+1: // a client without markers repeats the fetch until it gets a record
		f.readers[sub].unverified = p.Offset + 1
		f.of.passedUnverified(p, deleted)
	}
	p.reached = f.empty[sub].skip(start)
	return true
}
