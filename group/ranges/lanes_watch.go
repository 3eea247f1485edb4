package ranges

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// laneInterval is how often the logs and backlogs of split partitions are looked up.
	laneInterval = time.Second
	// deniedRecheck is when a topic that the daemon's user may not read is tried again.
	deniedRecheck = 10 * time.Second
	// maxEndSamples bounds the log end offsets by which records are dated.
	maxEndSamples = 512
)

// access is whether the daemon's user may read a topic, as it must to serve lanes.
type access struct {
	known, denied bool
	retryAt       time.Duration
}

// watch is what the leader has looked up about a partition that is split, or is to be.
type watch struct {
	ends      []endSample
	backlogs  map[keyrange.Range]backlog
	asked     map[keyrange.Range]time.Duration // of the lookup in flight: the last commit of each range's owner; nil: none is in flight
	askedAt   time.Duration
	validFrom time.Duration // lookups from before this time, and grants until then, could describe a truncated log
	advanced  map[keyrange.Range]advance
	epochCheck

	endAskedFor int64 // the committed offset for which [Group.awaitsLogEnd] last asked
	endAwaited  bool
}

// endSample says that the log had reached an offset at a time. Records' own timestamps are the producer's, and prove nothing.
type endSample struct {
	at  time.Duration
	end int64
}

// backlog is the result of a lookup for one range.
type backlog struct {
	event.RangeBacklog
	askedAt     time.Duration
	committedAt time.Duration // its owner's last commit before the lookup; 0: none since the owner's last assignment
}

// advance says that a lane has no record from origin up to to.
type advance struct {
	origin int64
	to     keyrange.Position
}

func (l *laneState) watchOf(key partKey) *watch {
	w := l.watches[key]
	if w == nil {
		w = &watch{advanced: make(map[keyrange.Range]advance)}
		l.watches[key] = w
	}
	return w
}

// watched reports whether a column is split, or is to be.
func (g *Group) watched(col *column) bool {
	return col.class.wantsLanes || slices.ContainsFunc(col.keys, g.hasLanes)
}

// watchLanes sends the lookups that are due: all of them once in each interval, and at once those for a partition that is new to it.
func (g *Group) watchLanes() {
	l := g.lanes
	due := g.Now >= l.tickAt
	if due {
		l.tickAt = g.Now + laneInterval
		maps.DeleteFunc(l.watches, func(key partKey, _ *watch) bool {
			return !g.hasLanes(key) && (l.columns[key] == nil || !g.watched(l.columns[key]))
		})
	}
	for _, pi := range g.Image.Ranges.Partitions {
		key := keyOf(pi)
		if col := l.columns[key]; g.outdated(pi) || pi.Lanes == nil && (col == nil || !g.watched(col)) || !due && l.watches[key] != nil {
			continue
		}
		if pi.Owners.Len() == 0 && !hasTarget(g.target.of(key)) {
			continue // no member subscribes to it any more
		}
		w := l.watchOf(key)
		g.listOffset(key, event.AskLatest)
		if g.Image.Uncommitted(pi) {
			g.listOffset(key, event.AskEarliest)
		}
		g.lookUpBacklog(key, pi, w, false)
	}
}

// lookUpBacklog asks for the first unprocessed record of each lane. Unless always is set, it spares the lookup where it would add nothing.
func (g *Group) lookUpBacklog(key partKey, pi *image.PartitionImage, w *watch, always bool) {
	if w.asked != nil && g.Now-w.askedAt < lookupTimeout || g.Now < w.validFrom {
		return
	}
	a := g.lanes.access[topicKey{key.topic, key.id}]
	if a == nil {
		a = new(access)
		g.lanes.access[topicKey{key.topic, key.id}] = a
	}
	b := event.Backlog{GroupPartition: event.GroupPartition{Group: g.Name, Topic: key.topic, ID: key.id, Partition: key.partition}}
	asked := make(map[keyrange.Range]time.Duration)
	switch {
	case !always && (!a.known || a.denied):
		if g.Now < a.retryAt {
			return
		}
		a.retryAt = g.Now + laneInterval
	case g.Image.Uncommitted(pi):
		return
	default:
		for r := range pi.Cut() {
			low, _ := pi.Frontier.Low(r)
			b.Ranges = append(b.Ranges, event.RangeBacklog{Range: r, From: low.Offset})
			if mb := g.workers[pi.SoleOwner(r).Worker]; mb != nil && mb.committedAt > mb.syncedAt {
				asked[r] = mb.committedAt
			}
		}
	}
	w.asked, w.askedAt = asked, g.Now
	g.Effects.Lanes.Backlogs = append(g.Effects.Lanes.Backlogs, b)
}

// BacklogFound takes the result of a [event.Backlog].
func (g *Group) BacklogFound(b *event.Backlog) {
	key := partKey{b.Topic, b.ID, b.Partition}
	if g.lanes == nil || g.lanes.watches[key] == nil || g.lanes.watches[key].asked == nil {
		return
	}
	w, a := g.lanes.watches[key], g.lanes.access[topicKey{key.topic, key.id}]
	asked := w.asked
	w.asked = nil
	if denied := b.Code == image.TopicAuthorizationFailed; denied || b.Code == image.None {
		if !a.known || a.denied != denied {
			g.structure++
		}
		a.known, a.denied, a.retryAt = true, denied, g.Now+deniedRecheck
	}
	if b.Code == image.None && len(b.Ranges) > 0 && w.askedAt >= w.validFrom {
		w.backlogs = make(map[keyrange.Range]backlog, len(b.Ranges))
		for _, r := range b.Ranges {
			w.backlogs[r.Range] = backlog{r, w.askedAt, asked[r.Range]}
		}
		maps.DeleteFunc(w.advanced, func(r keyrange.Range, _ advance) bool { _, ok := w.backlogs[r]; return !ok })
	}
	g.version++
	g.Proceed()
}

// laneLogListed takes the log start or end offset of a watched partition.
func (g *Group) laneLogListed(key partKey, pi *image.PartitionImage, l *logEnds, isEnd bool) {
	w := g.lanes.watches[key]
	if w == nil || l.end < 0 {
		return
	}
	if g.Image.Uncommitted(pi) {
		if l.start == l.end { // every reset policy gives this offset
			ch := changeOf(image.ChangeOpen, key, keyrange.Whole(), 0, 0)
			ch.Position = keyrange.Position{Offset: l.start, LeaderEpoch: keyrange.NoLeaderEpoch}
			g.logChanges = append(g.logChanges, ch)
		}
	}
	if col := g.lanes.columns[key]; col != nil && col.class.wantsLanes && !col.splittable {
		g.structure++ // the first commit may have come
	}
	if !isEnd {
		return
	}
	w.endAwaited = false
	if len(w.ends) >= maxEndSamples { // older records are dated more coarsely
		for i := range maxEndSamples / 4 {
			w.ends[i] = w.ends[2*i]
		}
		w.ends = slices.Delete(w.ends, maxEndSamples/4, maxEndSamples/2)
	}
	w.ends = slices.DeleteFunc(w.ends, func(s endSample) bool { return s.end > l.end })
	w.ends = append(w.ends, endSample{g.Now, l.end})
}

// arrival returns when the log was first seen to have a record; now if it has not been yet.
func (w *watch) arrival(offset int64, now time.Duration) time.Duration {
	i, _ := slices.BinarySearchFunc(w.ends, offset, func(s endSample, offset int64) int { return btoi(s.end > offset)*2 - 1 })
	if i == len(w.ends) {
		return now
	}
	return w.ends[i].at
}

// onTime is the delay up to which a lane counts as having no backlog.
const onTime = time.Second

// delayOf returns the age of a lane's oldest unprocessed record at its owner's last commit. Measured then, it does not depend on the commit
// interval.
func (g *Group) delayOf(key partKey, r keyrange.Range) (delay time.Duration, known bool) {
	w := g.lanes.watches[key]
	if w == nil {
		return 0, false
	}
	b, ok := w.backlogs[r]
	if !ok || len(w.ends) == 0 || g.Now-b.askedAt > 5*laneInterval {
		return 0, false
	}
	arrival := w.arrival(b.Next.Offset, g.Now)
	if !b.Pending && b.askedAt-arrival <= onTime {
		return 0, true
	}
	if b.committedAt > 0 {
		return max(0, b.committedAt-arrival), true
	}
	return max(0, b.askedAt-arrival), b.askedAt-arrival <= onTime && b.askedAt-w.ends[0].at > onTime
}

// advanceLanes moves each lane up to its next record. A member commits the offset after its own last record, so a quiet lane would
// otherwise hold back the low watermark, and with it the lag (ADR 18).
func (g *Group) advanceLanes(key partKey, pi *image.PartitionImage, w *watch) {
	for r := range pi.Cut() {
		b, ok := w.backlogs[r]
		low, _ := pi.Frontier.Low(r)
		if !ok || low.Offset < b.From || low.Offset >= b.Next.Offset {
			continue
		}
		g.dueChanges = append(g.dueChanges, advanceOf(key, &b.RangeBacklog, b.Next))
		a, continues := w.advanced[r]
		if !continues || b.From < a.origin || b.From > a.to.Offset {
			a.origin = b.From
		}
		w.advanced[r] = advance{a.origin, b.Next}
	}
}

func advanceOf(key partKey, b *event.RangeBacklog, to keyrange.Position) image.RangeChange {
	ch := changeOf(image.ChangeAdvance, key, b.Range, 0, 0)
	ch.Until, ch.Position = b.From, to
	return ch
}

// reconcileWatches adds the changes that follow from the lookups, and takes merges and the balance by load a step further.
func (g *Group) reconcileWatches() {
	g.watchLanes()
	for _, pi := range g.Image.Ranges.Partitions {
		key := keyOf(pi)
		w := g.lanes.watches[key]
		if w == nil || pi.Lanes == nil {
			continue
		}
		if g.verifyLog(key, pi, w); g.logVerified(key, pi) && g.lanes.merges[key] == nil {
			g.advanceLanes(key, pi, w)
		}
	}
	g.balance()
	g.provideLanes()
}

// laneCommit fills in the commit of a lane, or of a whole partition that a plain member does not hold, which is dropped like such a lane.
func (g *Group) laneCommit(mb *member, key partKey, e keyrange.CommitRange, p *image.RangePartition) {
	if sm := g.Image.Ranges.Member(mb.ID); sm != nil {
		e.Lease = sm.Applied
	}
	if g.lanes != nil && g.lanes.watches[key] != nil {
		// Some clients repeat their last commit at every interval.
		if a, ok := g.lanes.watches[key].advanced[e.Range]; ok && a.origin <= e.Position.Offset && e.Position.Offset < a.to.Offset {
			e.Position, p.End = a.to, max(p.End, a.to.Offset)
		}
	}
	p.Form, p.Entries = image.CommitFine, []keyrange.CommitRange{e}
}

// holderOf returns the plain member that holds the first partition of a transactional commit without a member id, or nil. Kafka accepts
// such a commit unfenced, and some clients send no other.
func (g *Group) holderOf(c *event.Commit) *member {
	if len(c.Topics) == 0 || len(c.Topics[0].Partitions) == 0 {
		return nil
	}
	r := keyrange.Whole()
	if len(c.Ranges) > 0 && c.Ranges[0].Lane {
		r = c.Ranges[0].Entries[0].Range
	}
	if pi := g.partitionOf(g.commitKey(&c.Topics[0], c.Topics[0].Partitions[0].Partition)); pi != nil {
		if mb := g.workers[pi.SoleOwner(r).Worker]; mb != nil && mb.plain {
			return mb
		}
	}
	return nil
}
