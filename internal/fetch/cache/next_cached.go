package cache

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
)

// The keys of a range are sampled from so many of its next records, within so many offsets.
const (
	sampledRecords = 32
	sampledOffsets = 16 << 10
)

// next searches the cached records for a reader of an isolation level, which need not be that of the log. t is the task without which
// deleted offsets cannot be judged.
func (l *logCache) next(c fetch.Cursor, committed bool, now time.Time) (next fetch.NextRecord, t *task) {
	lacksAborted := l.key.Committed && !committed
	if c.Bucket < 0 || int(c.Bucket) >= len(l.buckets) || lacksAborted && c.From <= l.aborted {
		return fetch.Unknown(c.From), nil
	}
	b, readAfter, lane := &l.buckets[c.Bucket], l.readAfter(now), laneIDOfSelector(c.Selector)
	at := position{c.From, -1}
	var state *laneState
	skip := b.empty.skip
	if l.key.indexed() {
		state = l.lane(lane)
		skip = func(at position) position { return l.skipEmpty(state, at) }
	}
	if !lacksAborted { // empty ranges below the log start may come from summaries, which l.aborted does not cover
		at = skip(at)
	}
	if deleted := (summary.Span{From: at.offset, To: l.bounds.logStart}); deleted.From < deleted.To {
		var verdict summary.Verdict
		if verdict, t = l.judgeDeleted(c.Selector, committed, deleted, now); verdict == summary.Empty {
			at = position{deleted.To, -1}
		}
		next.Lost = verdict == summary.HasRecords
		next.Found = next.Lost
	}
	for at.offset >= l.bounds.logStart && !next.Found {
		at = skip(at)
		s := b.find(at.offset, readAfter)
		if s == nil || s.index != nil && s.indexFor(lane.order) == nil {
			break
		}
		at, next.Found = s.nextRecord(lane, at)
	}
	if state != nil {
		state.empty.add(emptyRange{c.From, at})
		next.ManyKeys = next.Found && !next.Lost && l.manyKeys(lane, at.offset, readAfter)
	}
	if committed && !l.key.Committed {
		next = fetch.NextRecord{} // the record may be an aborted one
	}
	next.Offset, next.BatchEpoch = at.offset, at.epoch
	next.Epoch = l.bounds.epoch
	return next, t
}

// judgeDeleted reports whether deleted offsets had selected records, or returns the task that has to end first.
func (l *logCache) judgeDeleted(s fetch.Selector, committed bool, deleted summary.Span, now time.Time) (summary.Verdict, *task) {
	if !l.key.indexed() {
		return l.judge(committed, s.Bucket, deleted, now)
	}
	if l.lane(laneIDOfSelector(s)).hadRecord(deleted) {
		return summary.HasRecords, nil
	}
	return summary.Unknown, nil
}

// nextRecord returns how far a segment has no record of a lane or its bucket from a position on, and whether one follows.
func (s *segment) nextRecord(lane laneID, from position) (at position, found bool) {
	if s.index == nil {
		if s.batchAt(from.offset) < len(s.batches) {
			return from, true
		}
		return s.end(), false
	}
	offset, epoch, found := s.indexFor(lane.order).Next(lane.slots, from.offset)
	switch {
	case !found:
		return s.end(), false
	case offset == from.offset:
		return from, true
	}
	return position{offset, epoch}, true
}

// manyKeys reports whether the first cached records of a range from an offset on have more than one slot.
func (l *logCache) manyKeys(lane laneID, from int64, readAfter time.Time) bool {
	b := &l.buckets[0]
	sampled, first := 0, uint32(0)
	for _, s := range b.segments[b.search(from):] {
		if s.first >= from+sampledOffsets || !s.read.After(readAfter) || s.indexFor(lane.order) == nil {
			break
		}
		for _, slot := range s.indexFor(lane.order).Slots(lane.slots, max(from, s.first)) {
			if sampled == 0 {
				first = slot
			}
			sampled++
			if slot != first || sampled == sampledRecords {
				return slot != first
			}
		}
	}
	return false
}
