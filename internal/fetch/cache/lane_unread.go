package cache

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/summary"
)

// unread is the first record that a reader of a lane has not been sent. It outlasts the segments, so that a reader which pauses beyond
// the retention learns of its loss.
type unread struct {
	offset int64 // without found: from which the record is sought
	found  bool
}

// noteUnread notes where a result leaves its reader.
func (l *logCache) noteUnread(reader uint64, p *Part, now time.Time) {
	state, u := l.lane(p.laneID()), unread{offset: p.reached.offset}
	if p.HasRecords() { // a client without markers stays after its last record
		state.empty.add(emptyRange{p.after, p.reached})
	}
	if s := l.buckets[0].find(u.offset, l.readAfter(now)); s != nil {
		u = l.seekUnread(u, s, p.laneID())
	}
	if state.unread == nil {
		state.unread = make(map[uint64]unread)
	}
	state.unread[reader] = u
	if len(state.unread) > maxPositions {
		delete(state.unread, slices.Min(slices.Collect(maps.Keys(state.unread)))) // the oldest connection
	}
}

// findUnread looks for the unread records of all lanes in a new segment.
func (l *logCache) findUnread(s *segment) {
	for lane, state := range l.lanes {
		for reader, u := range state.unread {
			state.unread[reader] = l.seekUnread(u, s, lane)
		}
	}
}

// seekUnread goes on with the search for an unread record in a segment. It notes the offsets that it passes, whose deletion is no loss.
func (l *logCache) seekUnread(u unread, s *segment, lane laneID) unread {
	if u.found || u.offset >= s.next {
		return u
	}
	from := max(u.offset, s.first)
	at, found := s.nextRecord(lane, position{from, -1})
	l.lane(lane).empty.add(emptyRange{from, at})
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
