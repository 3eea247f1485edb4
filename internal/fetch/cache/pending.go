package cache

import (
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// maxPendingReads bounds the reads for which one call of [Cache.FindPending] waits.
	maxPendingReads = 16
	// A lane's keys are sampled from so many of its first pending records, within so many offsets.
	sampledRecords = 32
	sampledOffsets = 16 << 10

	codeTopicDenied = int16(29) // TOPIC_AUTHORIZATION_FAILED
)

// Pending is the search for the first record of a lane at or after an offset. Aborted records count as records, deleted ones do not.
type Pending struct {
	Range keyrange.Range
	From  int64

	// Next is a result: the lane has no record from From up to it. Its epoch is that of the batch before it, or -1.
	Next keyrange.Position
	// Found says that the lane has a record at Next. Otherwise the search has reached the high watermark, or its bound.
	Found bool
	// ManyKeys says that the first records from Next on have more than one slot.
	ManyKeys bool
}

func (p *Pending) reach(at position) {
	p.Next = keyrange.Position{Offset: at.offset, LeaderEpoch: at.epoch}
}

// foundRecord is the last record that a search has found in a lane. A lane that stands still is thus not read again and again when
// the cache is full.
type foundRecord struct {
	offset   int64
	manyKeys bool
	read     time.Time // of its segment; zero: there is none
}

// FindPending fills in the results of searches in one log. It returns early, with partial results, after the time limit or a bounded
// number of reads; the next call goes on from there. The code is Kafka's, and the results are void unless it is 0.
func (c *Cache) FindPending(ctx context.Context, log fetch.Log, searches []Pending, limit time.Duration) (code int16) {
	k := keyOf(fetch.Bucket{Log: log}, false, 0)
	k.lanes = true
	s := pendingSearch{log: c.log(k), began: time.Now(), signal: make(chan struct{}, 1)}
	if code := s.confirmBounds(ctx); code != 0 {
		return code
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	open := make([]*Pending, len(searches))
	for i := range searches {
		p := &searches[i]
		p.reach(position{p.From, -1})
		p.Found, p.ManyKeys, open[i] = false, false, p
	}
	for reads := 0; ; reads++ {
		open = slices.DeleteFunc(open, func(p *Pending) bool { return ctx.Err() != nil || s.scan(p) })
		if len(open) == 0 || reads == maxPendingReads || s.code != 0 {
			return s.code
		}
		// In turns, so that the long search of a quiet lane keeps no other from its one read.
		first := open[0]
		if open = open[1:]; s.load(ctx, first.Next.Offset) {
			open = append(open, first)
		}
	}
}

// pendingSearch is one call of [Cache.FindPending].
type pendingSearch struct {
	log    *logCache
	bounds *bounds // of the log that all results are from
	end    int64
	began  time.Time
	signal chan struct{}
	code   int16
}

// confirmBounds waits for bounds that were requested after the search began.
func (s *pendingSearch) confirmBounds(ctx context.Context) (code int16) {
	l := s.log
	for {
		l.mu.Lock()
		now := time.Now()
		switch l.used = now; {
		case l.removed:
			code = codeNotLeader
		case l.verified(now) && !l.bounds.requested.Before(s.began):
			s.bounds, s.end = l.bounds, l.bounds.end
		default:
			code = l.requestBounds(now).await(s.signal)
		}
		l.mu.Unlock()
		if code != 0 || s.bounds != nil {
			return code
		}
		select {
		case <-s.signal:
		case <-ctx.Done():
			return codeNotLeader
		}
	}
}

// current reports whether the log is still the one in which the search began. The lock is held.
func (s *pendingSearch) current() bool {
	if s.log.bounds != s.bounds {
		s.code = codeNotLeader
	}
	return s.code == 0
}

// scan advances a search through the cached segments, and reports whether it is finished.
func (s *pendingSearch) scan(p *Pending) (finished bool) {
	l := s.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if !s.current() {
		return true
	}
	state, readAfter := l.lane(p.Range), l.readAfter(time.Now())
	at := l.skip(state, position{p.Next.Offset, p.Next.LeaderEpoch})
	for !p.Found {
		segment := l.buckets[0].find(at.offset, readAfter)
		if segment == nil {
			p.Found = state.pending.offset == at.offset && state.pending.read.After(readAfter)
			p.ManyKeys = p.Found && state.pending.manyKeys
			break
		}
		offset, epoch, found := segment.index.Next(p.Range, at.offset)
		if !found {
			at = l.skip(state, segment.end())
			continue
		}
		if offset > at.offset {
			at = position{offset, epoch}
		}
		p.Found, p.ManyKeys = true, l.manyKeys(p.Range, offset, readAfter)
		state.pending = foundRecord{offset, p.ManyKeys, segment.read}
	}
	state.empty.add(stretch{p.From, at})
	p.reach(at)
	return p.Found || at.offset >= s.end
}

// manyKeys reports whether the first cached records of a lane from an offset on have more than one slot.
func (l *logCache) manyKeys(r keyrange.Range, from int64, readAfter time.Time) bool {
	b, sampled, first := &l.buckets[0], 0, uint32(0)
	for _, s := range b.segments[b.search(from):] {
		if s.first >= from+sampledOffsets || !s.read.After(readAfter) {
			break
		}
		for slot := range s.index.Slots(r, max(from, s.first)) {
			if sampled == 0 {
				first = slot
			}
			if sampled++; slot != first || sampled == sampledRecords {
				return slot != first
			}
		}
	}
	return false
}

// load waits for the records at an offset, and returns false if they cannot be read.
func (s *pendingSearch) load(ctx context.Context, offset int64) bool {
	l, signal := s.log, make(chan struct{}, 1)
	l.mu.Lock()
	now := time.Now()
	if !s.current() || l.buckets[0].find(offset, l.readAfter(now)) != nil { // they have arrived since the scan
		l.mu.Unlock()
		return s.code == 0
	}
	t := l.load(0, offset, s.began, now)
	code := t.await(signal)
	l.mu.Unlock()
	if code == 0 {
		select {
		case <-signal:
		case <-ctx.Done():
		}
		l.mu.Lock()
		code = t.code
		l.mu.Unlock()
	}
	if code == codeTopicDenied {
		s.code = code
	}
	return code == 0
}
