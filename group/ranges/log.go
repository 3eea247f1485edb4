package ranges

import (
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// logEnds caches the log start and end offsets of a partition.
type logEnds struct {
	start, end      int64 // -1: not yet
	epoch           int32 // leader epoch returned with end; -1: none
	startAt         time.Duration
	requestedAt     time.Duration
	requestInFlight bool // a ListOffsets request is in flight
}

// logOf returns the cached offsets of a log, and creates the entry if needed.
func (g *Group) logOf(key partKey) *logEnds {
	l := g.logs[key]
	if l == nil {
		l = &logEnds{start: -1, end: -1, epoch: -1}
		g.logs[key] = l
	}
	return l
}

// requestLogOffsets requests the start and end offsets of all logs, to detect retention and truncation.
func (g *Group) requestLogOffsets() {
	for _, pi := range g.Image.Ranges.Partitions {
		if !g.outdated(pi) {
			g.listOffset(keyOf(pi), event.AskEarliest)
			g.listOffset(keyOf(pi), event.AskLatest)
		}
	}
}

// outdated reports whether a partition's log cannot be queried: its topic is unknown at present, or was recreated.
func (g *Group) outdated(pi *image.PartitionImage) bool {
	t := g.Durable.Topic(pi.Topic)
	return !t.Exists() || t.ID != pi.ID
}

// logListed handles a ListOffsets result for a partition that has a frontier, and queues the resulting changes.
func (g *Group) logListed(key partKey, a *event.ListedOffset) {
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
		l.start, l.startAt = a.Offset, g.Now
		if pi != nil && !g.Image.Uncommitted(pi) {
			g.passLogStart(key, pi, a.Offset)
		}
	case event.AskLatest:
		before, split := l.epoch, pi != nil && pi.Lanes != nil
		if split && a.LeaderEpoch < before {
			return // responses may overtake each other
		}
		l.end, l.epoch = a.Offset, a.LeaderEpoch
		if pi != nil && !split {
			g.findTruncation(key, pi, l, before)
		}
	}
	if pi != nil && g.lanes != nil {
		g.laneLogListed(key, pi, l, a.At == event.AskLatest)
	}
}

// findTruncation lowers a frontier that is above the log end offset, if the leader epoch has changed: processed records were lost, and
// others will take their offsets. An end offset that is lower for any other reason lowers nothing.
func (g *Group) findTruncation(key partKey, pi *image.PartitionImage, l *logEnds, before int32) {
	if l.epoch < 0 {
		return
	}
	found := false
	lower := func(r keyrange.Range, p keyrange.Position) {
		changed := p.LeaderEpoch >= 0 && p.LeaderEpoch != l.epoch || p.LeaderEpoch < 0 && before >= 0 && before != l.epoch
		if p.Offset <= l.end || !changed {
			return
		}
		ch := changeOf(image.ChangeLower, key, r, 0, 0)
		ch.Position = keyrange.Position{Offset: l.end, LeaderEpoch: l.epoch}
		g.logChanges = append(g.logChanges, ch)
		found = true
	}
	for r, p := range pi.Frontier.All() {
		lower(r, p)
	}
	g.eachStaged(key, lower)
	if found {
		g.Notice(event.Notice{
			Kind: event.LogTruncated, Group: g.Name, Generation: g.Generation,
			Reason: partText(key) + ": the log was truncated to " + strconv.FormatInt(l.end, 10) + " in leader epoch " +
				strconv.Itoa(int(l.epoch)),
		})
	}
}

// partText formats a partition as topic-number.
func partText(key partKey) string { return key.topic + "-" + strconv.Itoa(int(key.partition)) }

// awaitsLogStart requests the log start offsets of the partitions that a plain member is about to get, and reports whether to wait for
// one. A plain member starts at the low watermark, and a gap there must be detected and logged first.
func (g *Group) awaitsLogStart(mb *member) bool {
	if g.Now >= mb.syncAt+syncTimeout {
		return false // do not block the group if Kafka does not respond
	}
	waits := false
	for i, key := range g.target.parts {
		if g.wholeFor(g.target.pieces[i]) != mb {
			continue
		}
		if pi := g.partitionOf(key); pi != nil && pi.Owners.Len() == 0 {
			waits = g.wantLogStart(key) || waits
		}
	}
	return waits
}

// wantLogStart requests a log start offset unless the cached one is fresh, and reports whether it is awaited.
func (g *Group) wantLogStart(key partKey) bool {
	l := g.logOf(key)
	if l.start >= 0 && g.Now-l.startAt <= maxLogStartAge {
		return false
	}
	if !l.requestInFlight || g.Now-l.requestedAt >= minLookupBackoff {
		l.requestInFlight, l.requestedAt = true, g.Now
		g.listOffset(key, event.AskEarliest)
	}
	return true
}

// TopicLost makes the subscribers of a deleted topic rejoin, so that they learn which ranges they have lost.
func (g *Group) TopicLost(topic string) {
	for _, mb := range g.Members {
		delete(mb.forfeited, topic)
		if slices.Contains(mb.topics, topic) {
			g.demandRejoin(mb)
		}
	}
	g.version++
}
