package cache

import (
	"context"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
)

// The reader of a quiet lane or virtual partition stays at the offset after its last record, which retention deletes in the end. The
// offsets from there to the log start are a gap. A gap that is proved empty is passed. Any other is OFFSET_OUT_OF_RANGE, as on Kafka,
// unless the reader's group has reached the log in another part of the partition: Kafka would go on delivering to that group, and a reset
// to the log end would skip those records.

const (
	// lossHolds is how long a loss is reported without being judged and counted again. Clients without a reset policy repeat their fetch.
	lossHolds = time.Minute
	// maxPositions bounds the positions of one lane or bucket that are remembered.
	maxPositions = 64
)

// Deletion is a fetch of a lane or a virtual partition with a gap that this cache cannot prove empty. Daemons exchange that of a lane as
// JSON.
type Deletion struct {
	fetch.Search        // with the one cursor
	Client       Client `json:"client"`
	Epoch        int32  `json:"epoch"` // of the leader
	LogStart     int64  `json:"log_start"`

	// Topic, Partition and Offset are those of the request.
	Topic     string `json:"-"`
	Partition int32  `json:"-"`
	Offset    int64  `json:"-"`
}

// OfLane reports whether the fetch is that of a lane.
func (d *Deletion) OfLane() bool { return d.Cursors[0].Rule.Factor == 0 }

// Client identifies the sender of a fetch.
type Client struct {
	ID   string `json:"id"`
	Host string `json:"host"`
}

// gaps has the judgements of a lane or a bucket.
type gaps map[gapKey]*gap

type gapKey struct {
	client Client
	topic  string // views with the same rule share a bucket
	offset int64  // of the fetch
}

// gap is the judgement of a position below the log start.
type gap struct {
	judging *task     // nil: none is in flight, or has failed
	passed  int64     // the reader may go on at this offset
	lost    time.Time // when the reader was found to be out of range; zero: never
	report  func()    // is called when the reader goes on without a proof; nil: there is nothing to report
}

func (all *gaps) of(p *Part) *gap {
	k := gapKey{p.Client, p.Topic, p.Offset}
	if (*all)[k] == nil {
		if *all == nil || len(*all) == maxPositions {
			*all = make(gaps)
		}
		k.client.ID, k.topic = strings.Clone(k.client.ID), strings.Clone(k.topic) // they may point into a request
		(*all)[k] = new(gap)
	}
	return (*all)[k]
}

// passDeleted moves p.reached to the log start or beyond and returns true, or the part has an error or waits.
func (l *logCache) passDeleted(f *Fetch, p *Part, now time.Time) bool {
	start := l.bounds.logStart
	p.reached = l.skipEmptyOf(p, p.reached)
	switch {
	case p.reached.offset >= start:
		return true
	case p.Filtered() || p.Lane != nil && p.Lane.Whole: // the broker answers instead, and a worker's coordinator moves its ranges to the log start
		p.Code = codeOutOfRange
		return false
	}
	b := &l.buckets[p.Bucket.Index]
	selector, judged := p.Bucket.Selector(), &b.gaps
	if p.Lane != nil {
		selector, judged = fetch.Slots(p.Ranges[0]).By(p.Order), &l.lane(p.laneID()).gaps
	}
	g := judged.of(p)
	at := l.skipEmptyOf(p, position{max(p.reached.offset, g.passed), -1})
	if deleted := (summary.Span{From: at.offset, To: start}); deleted.From < deleted.To {
		verdict, t := l.judgeDeleted(selector, l.key.Committed, deleted, now)
		switch {
		case t != nil:
			p.Code = p.verify(t, f.signal)
			return false
		case verdict == summary.Empty:
			b.empty.add(emptyRange{deleted.From, position{start, -1}})
			at = l.skipEmptyOf(p, position{start, -1})
		case now.Sub(g.lost) < lossHolds:
			p.Code = codeOutOfRange
			return false
		default:
			if !g.judging.holds(now) {
				l.judgeGap(g, l.deletionOf(p, fetch.Cursor{Selector: selector, From: deleted.From}), verdict, now)
			}
			p.Code = p.verify(g.judging, f.signal)
			return false
		}
	}
	if g.report != nil {
		g.report()
		g.report = nil
	}
	p.reached = at
	return true
}

// skipEmptyOf returns the first position at or after at where a part may have, or may have had, a record.
func (l *logCache) skipEmptyOf(p *Part, at position) position {
	if p.Lane != nil {
		return l.skipEmpty(l.lane(p.laneID()), at)
	}
	return l.buckets[p.Bucket.Index].empty.skip(at)
}

func (l *logCache) deletionOf(p *Part, from fetch.Cursor) *Deletion {
	return &Deletion{
		Log: l.key.Log, Committed: l.key.Committed, Cursors: []fetch.Cursor{from},
		Client: Client{strings.Clone(p.Client.ID), p.Client.Host}, Epoch: l.bounds.epoch, LogStart: l.bounds.logStart,
		Topic: strings.Clone(p.Topic), Partition: p.Partition, Offset: p.Offset,
	}
}

// judgeGap begins to ask the other daemons and the reader's group about a gap. verdict is this cache's own.
func (l *logCache) judgeGap(g *gap, d *Deletion, verdict summary.Verdict, now time.Time) {
	c, t := l.cache, new(task)
	g.judging = t
	l.start(t, now, func(ctx context.Context) {
		if verdict == summary.Unknown {
			verdict = d.judgeBy(c.cfg.Known(ctx, d.Search))
		}
		var inLog bool
		var err error
		if verdict != summary.Empty {
			inLog, err = c.cfg.GroupInLog(ctx, d)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		defer t.wake()
		switch {
		case err != nil: // to go on might hide a loss, and the error might make the client skip records
			t.fail(codeNotLeader)
			return
		case verdict == summary.Empty:
			g.passed = d.LogStart
		case inLog:
			g.passed = d.LogStart
			g.report = func() { c.reportPassed(d, verdict) }
		default:
			g.lost = time.Now()
			c.reportOutOfRange(d, verdict)
		}
		g.judging = nil
	})
}

// judgeBy returns the verdict on a gap by what the daemons know of its cursor.
func (d *Deletion) judgeBy(known []fetch.NextRecord) summary.Verdict {
	i := slices.IndexFunc(known, func(next fetch.NextRecord) bool {
		return next.Epoch == d.Epoch && (next.Found || next.Offset >= d.LogStart)
	})
	switch {
	case i < 0:
		return summary.Unknown
	case known[i].Offset < d.LogStart:
		return summary.HasRecords
	}
	return summary.Empty
}

func (c *Cache) reportPassed(d *Deletion, verdict summary.Verdict) {
	if verdict == summary.HasRecords {
		c.passedLosses.Add(1)
	} else {
		c.passedDoubts.Add(1)
	}
	c.warnOfGap("a consumer goes on at the log start, since its group reads on in the same partition", d, verdict)
}

func (c *Cache) reportOutOfRange(d *Deletion, verdict summary.Verdict) {
	if d.OfLane() {
		c.laneLosses.Add(1)
	}
	c.warnOfGap("a consumer is below the log start, and gets OFFSET_OUT_OF_RANGE", d, verdict)
}

func (c *Cache) warnOfGap(message string, d *Deletion, verdict summary.Verdict) {
	if verdict == summary.HasRecords {
		message += ": records were deleted before it read them"
	} else {
		message += ": it is not known whether the deleted offsets had records for it"
	}
	if c.warningDue(message + " " + d.Topic + " " + d.Client.ID) {
		c.cfg.Log.Warn(message, zap.String("topic", d.Topic), zap.Int32("partition", d.Partition), zap.Int32("real_partition", d.Log.Partition),
			zap.String("client", d.Client.ID), zap.Int64("offset", d.Cursors[0].From), zap.Int64("log_start", d.LogStart))
	}
}
