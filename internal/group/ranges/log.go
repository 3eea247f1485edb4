package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/stuck"
	"github.com/coordinatord/coordinatord/keyrange"
)

// logState is the leader's knowledge of a partition's log.
type logState struct {
	start, end      int64 // -1: not yet
	epoch           int32 // leader epoch returned with end; -1: none
	startAt         time.Duration
	requestedAt     time.Duration
	requestInFlight bool // a ListOffsets request for start is in flight

	offered          bool          // a round has taken a lookup
	wanted           bool          // the group waits for a lookup, and has asked for a round
	askedAt, foundAt time.Duration // of the last lookup that succeeded
	failedAt         time.Duration
	unreadable       bool          // the daemon's user was refused the records, which workers do not need it to read
	validFrom        time.Duration // lookups from before this time, and lanes granted until then, could be of a truncated log

	judged     bool         // a lookup has had evidence
	judgedAt   int64        // Unix milliseconds, after the last verdict
	truncation *truncation  // no result is taken while it is not nil
	resets     []resetRange // since the log was last found intact

	waiting stuck.FirstRecords
	deleted map[keyrange.Range]int64 // offsets below the log start, by lane; under the whole range if it has passed all
}

func (l *logState) endPosition() keyrange.Position {
	return keyrange.Position{Offset: l.end, LeaderEpoch: l.epoch}
}

// logOf returns the cached offsets of a log, and creates the entry if needed.
func (g *Group) logOf(key layout.Key) *logState {
	l := g.logs[key]
	if l == nil {
		l = &logState{start: -1, end: -1, epoch: -1, validFrom: g.Leader.Now}
		g.logs[key] = l
	}
	return l
}

// logListed handles a ListOffsets result for a partition that has a frontier, and queues the resulting changes.
func (g *Group) logListed(key layout.Key, a *event.ListedOffset) {
	pi := g.partitionOf(key)
	if pi == nil && g.starts[key] == nil {
		return
	}
	l := g.logOf(key)
	if a.At == event.AskEarliest {
		l.requestInFlight = false
	}
	if a.Code != image.None || a.Offset < 0 {
		return
	}
	switch a.At {
	case event.AskEarliest:
		l.start, l.startAt = a.Offset, g.Leader.Now
		if pi != nil && !g.Image.Uncommitted(pi) {
			g.passLogStart(key, pi, a.Offset)
		}
	case event.AskLatest:
		if l.end < 0 { // later ones come with a verdict
			l.end, l.epoch = a.Offset, a.LeaderEpoch
		}
	}
}

// awaitsLogStart requests the log start offsets of the partitions that a plain member is about to get, and reports whether to wait for
// one. A plain member starts at the low watermark, and a gap there must be detected and logged first.
func (g *Group) awaitsLogStart(mb *member) bool {
	if g.Leader.Now >= mb.syncAt+syncTimeout {
		return false // do not block the group if Kafka does not respond
	}
	waits := false
	for i, key := range g.target.Parts {
		if g.wholeFor(g.target.Pieces[i]) != mb {
			continue
		}
		if pi := g.partitionOf(key); pi != nil && pi.Owners.Len() == 0 {
			waits = g.wantLogStart(key) || waits
		}
	}
	return waits
}

// wantLogStart requests a log start offset unless the cached one is fresh, and reports whether it is awaited.
func (g *Group) wantLogStart(key layout.Key) bool {
	l := g.logOf(key)
	if l.start >= 0 && g.Leader.Now-l.startAt <= maxLogStartAge {
		return false
	}
	if !l.requestInFlight || g.Leader.Now-l.requestedAt >= minLookupBackoff {
		l.requestInFlight, l.requestedAt = true, g.Leader.Now
		g.listOffset(key, event.AskEarliest)
	}
	return true
}

// TopicLost makes the subscribers of a deleted topic rejoin, so that they learn which ranges they have lost.
func (g *Group) TopicLost(topic string) {
	for _, mb := range g.Members {
		delete(mb.forfeited, topic)
		if slices.Contains(mb.Topics, topic) {
			g.demandRejoin(mb)
		}
	}
	g.version++
}
