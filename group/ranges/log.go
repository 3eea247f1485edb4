package ranges

import (
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// logEnds is what Kafka has last said of the log of a partition.
type logEnds struct {
	start, end int64 // -1: not yet
	epoch      int32 // of the leader, with end; -1: not told
	startAt    time.Duration
	askedAt    time.Duration
	asked      bool
}

// logOf returns what is known of a log, new if need be.
func (g *Group) logOf(key partKey) *logEnds {
	l := g.logs[key]
	if l == nil {
		l = &logEnds{start: -1, end: -1, epoch: -1}
		g.logs[key] = l
	}
	return l
}

// askLogs asks for both ends of all logs, to find out what retention has removed and what was truncated.
func (g *Group) askLogs() {
	for _, pi := range g.Image.Ranges.Partitions {
		if !g.outdated(pi) {
			g.ask(keyOf(pi), event.AskEarliest)
			g.ask(keyOf(pi), event.AskLatest)
		}
	}
}

// outdated tells whether nothing can be asked about the log of a partition: its topic is not known at present, or the name
// has passed on to another one.
func (g *Group) outdated(pi *image.PartitionImage) bool {
	t := g.Durable.Topic(pi.Topic)
	return !t.Exists() || t.ID != pi.ID
}

// logListed takes an answer about a partition that has a frontier, and lets the next record follow from it.
func (g *Group) logListed(key partKey, a *event.ListedOffset) {
	pi := g.Image.Ranges.Partition(key.topic, key.id, key.partition)
	if pi == nil && g.starts[key] == nil {
		return
	}
	l := g.logOf(key)
	if a.At == event.AskEarliest {
		l.asked = false
	}
	if a.Code != image.None || a.Offset < 0 {
		return
	}
	switch a.At {
	case event.AskEarliest:
		l.start, l.startAt = a.Offset, g.Now
		if pi != nil {
			g.passLogStart(key, pi, a.Offset)
		}
	case event.AskLatest:
		before := l.epoch
		l.end, l.epoch = a.Offset, a.LeaderEpoch
		if pi != nil {
			g.findTruncation(key, pi, l, before)
		}
	}
}

// passLogStart raises a frontier to the log start: what is below is gone, and nobody can process it.
func (g *Group) passLogStart(key partKey, pi *image.PartitionImage, logStart int64) {
	low := pi.Frontier.LowWatermark()
	if low.Offset >= logStart {
		return
	}
	ch := changeOf(image.ChangeRaise, key, keyrange.Whole(), 0, 0)
	ch.Position = keyrange.Position{Offset: logStart, LeaderEpoch: keyrange.NoLeaderEpoch}
	g.logChanges = append(g.logChanges, ch)
	g.Notice(event.Notice{
		Kind: event.RecordsGone, Group: g.Name, Generation: g.Generation, Count: int(min(logStart-low.Offset, 1<<31-1)),
		Reason: partText(key) + ": offsets " + strconv.FormatInt(low.Offset, 10) + " to " + strconv.FormatInt(logStart, 10) +
			" were removed from the log before all of them were processed",
	})
}

// findTruncation lowers a frontier that is above the log end, if the leader has changed: records that were processed are
// gone, and others take their offsets. An end that is lower for any other reason lowers nothing.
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

// partText names a partition for people.
func partText(key partKey) string { return key.topic + "-" + strconv.Itoa(int(key.partition)) }

// awaitsLogStart asks for the log starts of the partitions that a plain member is about to get, and tells whether one is
// worth waiting for: a plain member begins at the low watermark, and a gap there must be seen before, not silently.
func (g *Group) awaitsLogStart(mb *member) bool {
	if g.Now >= mb.syncAt+syncPatience {
		return false // Kafka does not answer: groups go on
	}
	waits := false
	for i, key := range g.target.parts {
		if g.wholeFor(g.target.pieces[i]) != mb {
			continue
		}
		if pi := g.Image.Ranges.Partition(key.topic, key.id, key.partition); pi != nil && pi.Owners.Len() == 0 {
			waits = g.wantLogStart(key) || waits
		}
	}
	return waits
}

// wantLogStart asks for a log start that is not fresh, and tells whether it is waited for.
func (g *Group) wantLogStart(key partKey) bool {
	l := g.logOf(key)
	if l.start >= 0 && g.Now-l.startAt <= logFresh {
		return false
	}
	if !l.asked || g.Now-l.askedAt >= askRetryFirst {
		l.asked, l.askedAt = true, g.Now
		g.ask(key, event.AskEarliest)
	}
	return true
}

// TopicLost has the subscribers of a deleted topic join again, so that they learn what they no longer hold.
func (g *Group) TopicLost(topic string) {
	for _, mb := range g.Members {
		delete(mb.forfeited, topic)
		if slices.Contains(mb.topics, topic) {
			g.demandRejoin(mb)
		}
	}
	g.version++
}
