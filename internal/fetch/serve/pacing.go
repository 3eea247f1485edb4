package serve

import (
	"math"
	"time"
	"unique"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/pace"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file decides how many records a consumer of lanes gets in a response, and of which lanes. A member gives a lane back only between
// two polls, so a poll should be short; and people alert on their oldest record, so that one should come first.
//
// For example, a consumer needs 50 ms for a record, and has the lanes 100 and 101. Its connection's [pace.Pace] has learnt from the times
// between its fetches that 16 records are about a second's work. Lane 100 is far behind lane 101, so the cache gives it all 16. Lane 101
// gets one record every maxYield, until the other has caught up. For each fetch, the steps are:
//
//  1. The plan finds the *paced* parts: all lanes, and the whole partitions that have a backlog (pacing_whole.go).
//  2. limitPaced asks the pace for the limit, and decides which lanes pool it, so that the cache serves their oldest records first.
//  3. reportPaced tells the pace what was sent, and notes each part's turn.
//
// The invariants are:
//
//   - Pacing only delays records, and never changes their order within a lane or a partition.
//   - A part that has caught up is served without a wait for the backlog of another, and no topic waits for another. It may still wait in
//     the queue of a client that prefetches.
//   - A whole partition gets its share of each response, as on Kafka: its consumer may have a worker for each partition.
//   - A part that its client fetches again does not hold the others back: it may stay the oldest for ever.

const (
	// maxTurns bounds the partitions whose turns a connection remembers.
	maxTurns = 16 << 10
	// maxYield is how long a part may go without records for the sake of older ones. It is well below the time after which one seems
	// stalled. A consumer with an overhead may pay that for each part of a response, so it waits for at least yieldOverheads of them.
	maxYield       = 10 * time.Second
	yieldOverheads = 32
	// usualPoll is Java's max.poll.records. A response of a few records more would cost a further poll.
	usualPoll = 500
	// nearShare is how many times closer to its log end than the furthest part of its topic a part must be to count as caught up.
	nearShare = 16
	// narrowShare is the default number of members that may share a partition.
	narrowShare = 32
)

// pacer is the state of pacing on one connection.
type pacer struct {
	pace   pace.Pace
	wholes wholePacing
	busy   int // parts that had records to serve in the last response

	// The partitions that have waited longest for records go first. A session's rotation would not do: many clients have none.
	responses uint64
	turns     map[turnKey]turn
}

// turn is the last response with records of a partition; zero: there was none.
type turn struct {
	response uint64
	at       time.Time
	offset   int64 // of its fetch
}

type turnKey struct {
	topic  unique.Handle[session.Topic]
	number int32
}

// eachPaced yields the parts that are lanes or paced whole partitions.
func (f *cachedFetch) eachPaced(yield func(*cache.Part, *cachedLane) bool) {
	for i := range f.parts {
		if l := f.cached[i].lane; l != nil && !yield(&f.parts[i], l) {
			return
		}
	}
}

// limitPaced sets the limits of the paced parts, and the turns of all parts.
func (f *cachedFetch) limitPaced() {
	if f.lanes.paced == 0 {
		return
	}
	pacer, sharing := &f.conn.pacer, f.lanes.paced
	if pacer.busy > 0 {
		sharing = min(sharing, pacer.busy)
	}
	var partitions float64
	for p := range f.eachPaced {
		partitions += float64(p.Ranges[0].Size()) / float64(keyrange.Whole().Size())
	}
	limit := pace.Unlimited()
	if !f.cfg.Unpaced {
		f.preparePace(partitions)
		limit = pacer.pace.Limit(f.arrived, sharing)
	}
	if limit.Total > usualPoll {
		limit.Total -= limit.Total % usualPoll
	}
	wholeShare := limit.Total
	if limit.Total > 1 && pacer.pace.Kind() == pace.Serial {
		wholeShare = max(pace.MinRecords, int(math.Ceil(float64(limit.Total)/partitions)))
		limit.Total = max(limit.Total, pace.MinRecords*(f.lanes.paced-f.lanes.count))
	}
	f.lanes.maxRecords = limit.Total
	f.limitByShare()
	lag := func(p *cache.Part) int64 { return max(f.cfg.Cache.Watch().High(p.Bucket.Log)-p.Offset, 1) }
	deepest := make(map[[16]byte]int64)
	for p := range f.eachLane {
		deepest[p.Bucket.TopicID] = max(deepest[p.Bucket.TopicID], lag(p))
	}
	for i := range f.parts {
		p := &f.parts[i]
		last := pacer.turns[turnKey{f.cached[i].Topic, p.Partition}]
		p.Turn = last.response
		if l := f.cached[i].lane; l != nil {
			retried := last.response > 0 && p.Offset <= last.offset
			l.MaxRecords, l.Pooled = limit.PerLane, !retried && nearShare*lag(p) > deepest[p.Bucket.TopicID]
			l.Due = f.arrived.Sub(last.at) >= max(maxYield, yieldOverheads*pacer.pace.Overhead())
			if l.Whole {
				l.MaxRecords, l.Pooled = wholeShare, false
			}
		}
	}
}

// preparePace tells the connection's pace of the parts of the fetch, whose keys add up to so many partitions.
func (f *cachedFetch) preparePace(partitions float64) {
	pacer, service := &f.conn.pacer, f.conn.service
	if f.noteNewParts() {
		pacer.pace.Restart()
	}
	if partitions*narrowShare < 1 { // the lanes may have been cut out for a slow key
		pacer.pace.Distrust()
		return
	}
	for p := range f.eachPaced {
		service.witnesses.Warn(&pacer.pace, p.Bucket.TopicID, f.arrived)
		service.visits.Continue(&pacer.pace, pacedLane(p), p.Offset)
	}
}

func pacedLane(p *cache.Part) pace.Lane {
	return pace.Lane{TopicID: p.Bucket.TopicID, Number: p.Partition}
}

// noteNewParts reports whether the connection fetches any paced part for the first time.
func (f *cachedFetch) noteNewParts() (found bool) {
	pacer := &f.conn.pacer
	if pacer.turns == nil {
		pacer.turns = map[turnKey]turn{}
	}
	for i := range f.parts {
		key := turnKey{f.cached[i].Topic, f.parts[i].Partition}
		if _, known := pacer.turns[key]; !known && f.cached[i].lane != nil && len(pacer.turns) < maxTurns {
			pacer.turns[key] = turn{}
			found = true
		}
	}
	return found
}

// reportPaced notes the results of a response that is about to be sent.
func (f *cachedFetch) reportPaced(now time.Time) {
	if f.lanes.paced == 0 {
		return
	}
	pacer := &f.conn.pacer
	records, limited := 0, false
	pacer.busy = 0
	for p := range f.eachPaced {
		records += p.LaneRecords
		limited = limited || p.Limited
		if p.LaneRecords > 0 || p.Limited {
			pacer.busy++
			f.conn.service.witnesses.Note(&pacer.pace, p.Bucket.TopicID, now)
		}
		if p.LaneRecords > 0 {
			pacer.pace.Served(pacedLane(p), p.Offset, p.Limited)
		}
	}
	limited = limited && !f.limit.binds && records >= f.lanes.maxRecords/2
	pacer.pace.Sent(records, limited, now)
	if limited || f.lanes.count > 0 {
		pacer.wholes.looks = maxLooks
	}
	pacer.responses++
	if pacer.turns == nil || len(pacer.turns) > maxTurns {
		pacer.turns = map[turnKey]turn{}
	}
	for i := range f.parts {
		if p := &f.parts[i]; p.HasRecords() {
			pacer.turns[turnKey{f.cached[i].Topic, p.Partition}] = turn{pacer.responses, now, p.Offset}
		}
	}
}
