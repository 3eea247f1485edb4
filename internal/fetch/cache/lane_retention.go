package cache

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The reader of a quiet lane stays at the offset after its last record, which retention deletes in the end. OFFSET_OUT_OF_RANGE would
// make it skip new records by auto.offset.reset, although it has missed none. So it gets that error only for a loss.

const (
	// lossHolds is how long a loss is reported without being judged and counted again. Clients without a reset policy repeat their fetch.
	lossHolds = time.Minute
	// maxLanePositions bounds the positions of one lane that are remembered.
	maxLanePositions = 64
)

// Deletion is a fetch of a lane below the log start, where the cache does not know the deleted records. Daemons exchange it as JSON.
type Deletion struct {
	fetch.Search        // with the one cursor
	Client       Client `json:"client"`
	Epoch        int32  `json:"epoch"` // of the leader
	LogStart     int64  `json:"log_start"`
}

// Client identifies the sender of a fetch.
type Client struct {
	ID   string `json:"id"`
	Host string `json:"host"`
}

type deletionKey struct {
	client Client
	offset int64 // of the fetch
}

// deletion is the judgement of a position below the log start.
type deletion struct {
	judging *task     // nil: none is in flight
	passed  int64     // the reader may go on at this offset
	lost    time.Time // when a loss was found; zero: never
}

// passDeletedLane moves a lane's p.reached to the log start or beyond and returns true, or the part has an error or waits.
func (l *logCache) passDeletedLane(f *Fetch, p *Part, now time.Time) bool {
	state := l.lane(p.Ranges[0])
	p.reached = l.skipEmpty(state, p.reached)
	if p.reached.offset >= l.bounds.logStart {
		return true
	}
	p.Lane.Client.ID = strings.Clone(p.Lane.Client.ID) // it may point into a request
	d := state.deletionOf(deletionKey{p.Lane.Client, p.Offset})
	at := l.skipEmpty(state, position{max(p.reached.offset, d.passed), -1})
	if at.offset >= l.bounds.logStart {
		p.reached = at
		return true
	}
	if now.Sub(d.lost) < lossHolds {
		p.Code = codeOutOfRange
		return false
	}
	if d.judging == nil {
		l.judgeLane(d, p, summary.Span{From: at.offset, To: l.bounds.logStart}, now)
	}
	p.Code = p.verify(d.judging, f.signal)
	return false
}

func (s *laneState) deletionOf(k deletionKey) *deletion {
	if s.deletions[k] == nil {
		if s.deletions == nil || len(s.deletions) == maxLanePositions {
			s.deletions = make(map[deletionKey]*deletion)
		}
		s.deletions[k] = new(deletion)
	}
	return s.deletions[k]
}

// judgeLane begins to find out whether the reader of a part has lost records.
func (l *logCache) judgeLane(d *deletion, p *Part, deleted summary.Span, now time.Time) {
	c, number := l.cache, p.Partition
	known := l.lane(p.Ranges[0]).hadRecord(deleted)
	cursors := []fetch.Cursor{{Selector: fetch.Slots(p.Ranges[0]), From: deleted.From}}
	q := Deletion{fetch.Search{Log: l.key.Log, Committed: l.key.Committed, Cursors: cursors}, p.Lane.Client, l.bounds.epoch, deleted.To}
	d.judging = new(task)
	l.start(d.judging, now, func(ctx context.Context) {
		lost := known || c.cfg.LaneLost != nil && c.cfg.LaneLost(ctx, &q)
		if lost {
			c.laneLosses.Add(1)
			c.cfg.Log.Warn("records of a lane were deleted before its consumer read them; it gets OFFSET_OUT_OF_RANGE",
				zap.String("topic", q.Log.Topic), zap.Int32("partition", q.Log.Partition), zap.Int32("lane", number),
				zap.String("client", q.Client.ID), zap.Int64("offset", deleted.From), zap.Int64("log_start", deleted.To))
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if lost {
			d.lost = time.Now()
		} else {
			d.passed = deleted.To
		}
		d.judging.wake()
		d.judging = nil
	})
}

// unread is the first record that a reader of a lane has not been sent. It outlasts the segments, so that a reader which pauses beyond
// the retention learns of its loss.
type unread struct {
	offset int64 // without found: from which the record is sought
	found  bool
}

// noteUnread notes where a result leaves its reader.
func (l *logCache) noteUnread(reader uint64, p *Part, now time.Time) {
	state, u := l.lane(p.Ranges[0]), unread{offset: p.reached.offset}
	if p.HasRecords() { // a client without markers stays after its last record
		state.empty.add(emptyRange{p.after, p.reached})
	}
	if s := l.buckets[0].find(u.offset, l.readAfter(now)); s != nil {
		u = l.seekUnread(u, s, p.Ranges[0])
	}
	if state.unread == nil {
		state.unread = make(map[uint64]unread)
	}
	state.unread[reader] = u
	if len(state.unread) > maxLanePositions {
		delete(state.unread, slices.Min(slices.Collect(maps.Keys(state.unread)))) // the oldest connection
	}
}

// findUnread looks for the unread records of all lanes in a new segment.
func (l *logCache) findUnread(s *segment) {
	for slots, state := range l.lanes {
		for reader, u := range state.unread {
			state.unread[reader] = l.seekUnread(u, s, slots)
		}
	}
}

// seekUnread goes on with the search for an unread record in a segment. It notes the offsets that it passes, whose deletion is no loss.
func (l *logCache) seekUnread(u unread, s *segment, slots keyrange.Range) unread {
	if u.found || u.offset >= s.next {
		return u
	}
	from := max(u.offset, s.first)
	at, found := s.nextRecord(slots, position{from, -1})
	l.lane(slots).empty.add(emptyRange{from, at})
	if found {
		return unread{at.offset, true}
	}
	return u
}

// hadRecord reports whether a lane is known to have had a record in a span.
func (s *laneState) hadRecord(span summary.Span) bool {
	for _, u := range s.unread {
		if u.found && span.From <= u.offset && u.offset < span.To {
			return true
		}
	}
	return false
}
