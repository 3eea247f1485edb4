package lanes

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// After ticksUntilIdle intervals without an event, a group that has its target is reconciled once in idleInterval.
	ticksUntilIdle = 3
	idleInterval   = 10 * time.Second
	// endSamples is how many log end offsets give the rate of a partition.
	endSamples = 4
)

// Watcher keeps the results of the lookups of the partitions that are split, or are to be.
type Watcher struct {
	*common
	watches map[layout.Key]*watch
	denied  map[topicKey]bool // whether the daemon's user may not read a topic; missing: not known

	samples    bool                        // the group's lanes depend on placements; see placement.go
	placements map[topicKey]lane.Placement // missing: not sampled
}

// watch is the leader's knowledge of a partition that is split, or is to be.
type watch struct {
	since    time.Duration // of the first result
	ends     []endSample   // of the last results; not empty if there are backlogs
	backlogs backlogs
	advanced map[keyrange.Range]advance
	claim    claim
	service  kafkaService
	refusal  *refusal // keeps the partition whole; nil: none
	trails   map[keyrange.Range]metadataTrail
	retrying bool // see [Watcher.takeRetries]
	// As of the last result: the partition had no commit, and besides that no record for the group.
	uncommitted, empty bool
	beganAt            int64 // the first fetch offset of its last owner without a commit; 0: not known
	pinned             pinnedEnd
}

type endSample struct {
	at  time.Duration
	end int64
}

// pinnedEnd is a log end offset, and the first and the last time at which a lane's last record below it lay at its committed offset.
type pinnedEnd struct {
	end      int64
	from, to time.Duration
}

// pinnedLong is after how long such a record counts as one that its member has committed.
const pinnedLong = time.Minute

// advance says that a lane has no record from origin up to to.
type advance struct {
	origin int64
	to     keyrange.Position
}

func (ws *Watcher) watchOf(key layout.Key) *watch {
	w := ws.watches[key]
	if w == nil {
		w = &watch{advanced: make(map[keyrange.Range]advance)}
		ws.watches[key] = w
	}
	return w
}

// watchAt returns the watch of a partition, or nil. ws may be nil.
func (ws *Watcher) watchAt(key layout.Key) *watch {
	if ws == nil {
		return nil
	}
	return ws.watches[key]
}

// CursorsOf returns the committed offset of each lane.
func (ws *Watcher) CursorsOf(pi *image.PartitionImage) (cursors []event.RangeBacklog) {
	if pi.Lanes != nil {
		cursors = make([]event.RangeBacklog, 0, len(pi.Lanes.Starts))
	}
	key := layout.KeyOf(pi)
	w, logStart := ws.watchAt(key), ws.host.Log(key).Start
	exact := ws.resumesAtCommit()
	for r := range pi.Cut() {
		low, _ := pi.Frontier.Low(r)
		c := event.RangeBacklog{Range: r, From: low.Offset, Reading: ws.group.Observed.Reading(pi, r)}
		if c.From < logStart && ws.host.PassesDeleted(key, r, low.Offset) {
			c.From = logStart
		}
		if mb := ws.host.Owner(pi.SoleOwner(r).Worker); mb != nil && mb.CommittedAt > mb.SyncedAt {
			c.CommittedAt = mb.CommittedAt
		}
		c.WantsAgeAfter = !exact && w.hasRecordAtCommit(r) && !pi.IsParked(r)
		cursors = append(cursors, c)
	}
	return cursors
}

// TakeAccess notes whether the daemon's user may read a topic, as it must to serve lanes.
func (ws *Watcher) TakeAccess(b *event.Backlog) (news bool) {
	topic, denied := topicKey{b.Topic, b.ID}, b.Code == image.TopicAuthorizationFailed
	if was, known := ws.denied[topic]; !denied && b.Code != image.None || known && was == denied {
		return false
	}
	ws.denied[topic] = denied
	ws.host.Replan()
	return true
}

// takeBacklogs stores the next record of each lane. There is no news while all lanes rest at the end of the log.
func (ws *Watcher) takeBacklogs(pi *image.PartitionImage, w *watch, b *event.Backlog) (news bool) {
	uncommitted := ws.group.Image.Uncommitted(pi)
	empty := uncommitted && (b.Start == b.End.Offset || ws.nothingToRead(pi, w, b.End.Offset)) && (pi.Lanes != nil || !ws.mayElect())
	if len(w.ends) == 0 || uncommitted != w.uncommitted || empty != w.empty {
		w.uncommitted, w.empty = uncommitted, empty
		ws.host.Replan()
		news = true
	}
	switch len(w.ends) {
	case 0:
		w.since = ws.leader.Now
	case endSamples:
		w.ends = slices.Delete(w.ends, 0, 1)
	}
	w.ends = append(w.ends, endSample{ws.leader.Now, b.End.Offset})
	w.backlogs = slices.Grow(w.backlogs[:0], len(b.Ranges))
	w.service.note(b.AskedAt, ws.leader.Now)
	for _, r := range b.Ranges {
		if !r.Reading.Fetched {
			r.Reading.Idle = w.service.servedSince(ws.leader.Now - r.Reading.Idle)
		}
		if r.Pending && r.Reading.DaemonGone {
			ws.excuseOwner(pi, r.Range)
		}
		atEnd := !r.Pending && r.Next.Offset >= b.Limit
		w.backlogs.add(backlog{RangeBacklog: r, askedAt: b.AskedAt, foundAt: ws.leader.Now, atEnd: atEnd})
		waits := pi.IsParked(r.Range) && r.Pending && r.Next.Offset <= r.From+1
		news = news || !waits && (!atEnd || b.Split && r.From < r.Next.Offset)
	}
	maps.DeleteFunc(w.advanced, func(r keyrange.Range, _ advance) bool { _, ok := w.backlogs.find(r); return !ok })
	return news
}

// isOld reports whether the lookups after a result have failed.
func (ws *Watcher) isOld(b *backlog) bool {
	return ws.leader.Now-b.foundAt > outageAfter+2*(b.foundAt-b.askedAt)
}

// DelayOf returns the age of a lane's oldest unprocessed record at its owner's last commit. Measured then, it does not depend on the commit
// interval.
func (ws *Watcher) DelayOf(key layout.Key, r keyrange.Range) (delay time.Duration, known bool) {
	w := ws.watches[key]
	if w == nil {
		return 0, false
	}
	b, ok := w.backlogs.find(r)
	if !ok || ws.isOld(b) {
		return 0, false
	}
	arrival := b.foundAt - b.Age
	if b.atEnd || !b.Pending && b.askedAt-arrival <= balance.OnTime {
		return 0, true
	}
	if b.CommittedAt > 0 {
		return max(0, b.CommittedAt-arrival), true
	}
	return max(0, b.askedAt-arrival), b.askedAt-arrival <= balance.OnTime && b.askedAt-w.since > balance.OnTime
}

// hasRecordAtCommit reports whether the last lookup found a record of a lane at its committed offset. w may be nil.
func (w *watch) hasRecordAtCommit(r keyrange.Range) bool {
	if w == nil {
		return false
	}
	b := w.backlogs.of(r)
	return b.Pending && b.Next.Offset == b.From
}

// endsAtCommit reports whether the record at a lane's committed offset is known to be its last.
func (w *watch) endsAtCommit(r keyrange.Range) bool {
	b := w.backlogs.of(r)
	return w.hasRecordAtCommit(r) && b.WantsAgeAfter && b.AgeAfter == 0
}

// Lateness is [Watcher.DelayOf] without a record at the committed offset, which some clients have processed.
func (ws *Watcher) Lateness(key layout.Key, r keyrange.Range) (delay time.Duration, known bool) {
	delay, known = ws.DelayOf(key, r)
	w := ws.watchAt(key)
	if !w.hasRecordAtCommit(r) || !w.backlogs.of(r).WantsAgeAfter {
		return delay, known
	}
	b := w.backlogs.of(r)
	delay = max(0, delay-(b.Age-b.AgeAfter))
	return delay, known || delay <= balance.OnTime && !ws.isOld(b)
}

// advanceLanes moves each lane up to its next record. A member commits the offset after its own last record, so a quiet lane would
// otherwise hold back the low watermark, and with it the lag (ADR 18).
//
// Tools then show the offset of a record that blocks a lane, and a reset by one passes it, as on Kafka. But some clients commit the offset of
// their last processed record, and resume after the committed one. So unless the group is known not to, a lane stops one offset short,
// where it has no record. It takes the last step only when no lane has a record at or after its committed offset, which is never so for
// such a client, until compaction removes its last records. So the watch remembers that there were some.
func (ws *Watcher) advanceLanes(key layout.Key, pi *image.PartitionImage, w *watch) {
	atRest, end := true, ws.host.Log(key).End
	for r := range layout.UnparkedCut(pi) {
		atRest = atRest && w.backlogs.of(r).atEnd
		if b := w.backlogs.of(r); w.endsAtCommit(r) {
			if w.pinned.end != end {
				w.pinned = pinnedEnd{end: end, from: b.foundAt}
			}
			w.pinned.to = b.foundAt
		}
	}
	mayResumeAfter := w.pinned.end == end && w.pinned.to-w.pinned.from >= pinnedLong || w.mayHaveParkedCommit(pi)
	if high, _ := pi.Frontier.High(keyrange.Whole()); mayResumeAfter && high.Offset < end {
		atRest = false
	}
	exact := ws.resumesAtCommit()
	for r := range pi.Cut() {
		b, ok := w.backlogs.find(r)
		to := b.Next
		if !exact && (!atRest || !b.atEnd) {
			to.Offset--
		}
		low, _ := pi.Frontier.Low(r)
		if !ok || low.Offset < b.From || low.Offset >= to.Offset {
			continue
		}
		ws.advance(pi, &b.RangeBacklog, to)
		a, continues := w.advanced[r]
		if !continues || b.From < a.origin || b.From > a.to.Offset {
			a.origin = b.From
		}
		w.advanced[r] = advance{a.origin, to}
	}
}

// advance moves a lane over offsets at which it has no record. If it may then stand at a record, the first fetch must not pass that.
func (ws *Watcher) advance(pi *image.PartitionImage, b *event.RangeBacklog, to keyrange.Position) {
	ws.host.QueueChange(layout.AdvanceOf(layout.KeyOf(pi), b, to))
	if to.Offset > b.From && ws.resumesAtCommit() {
		ws.lanes.Marks.Of(ws.group.Name, ws.group.PlaceOf(pi, b.Range)).AdvancedTo(to.Offset)
	}
}

// resumesAtCommit reports whether the members are known to fetch exactly at their committed offsets. The first fetch of a grant shows that.
// A new leader has seen none, and relies on the stored memory.
//
// Neither counts until the group has worked on lanes. An application that commits across no gap would commit the record at which each lane
// stands, and so pass its trial. And the memory that v0.5.0 has stored until then does not tell the two kinds of clients apart.
func (ws *Watcher) resumesAtCommit() bool {
	memory := ws.leader.Durable.LaneTrust(ws.group.Name)
	if memory.State != trust.Trusted || memory.ResumesAfter || ws.group.Observed.SeenToResumeAfter() {
		return false
	}
	return memory.Resumed || ws.group.Observed.ResumesAtCommit()
}

// mayHaveParkedCommit reports whether a parked slot has a record at its committed offset, or may have had one.
func (w *watch) mayHaveParkedCommit(pi *image.PartitionImage) bool {
	return slices.ContainsFunc(pi.Parks, func(k image.Park) bool {
		_, known := w.backlogs.find(k.Range())
		return !known || k.Lost > 0 || w.hasRecordAtCommit(k.Range())
	})
}

// AdvancedFrom returns the position to which a lane has been advanced from an offset, if it has. ws may be nil.
func (ws *Watcher) AdvancedFrom(key layout.Key, r keyrange.Range, offset int64) (keyrange.Position, bool) {
	w := ws.watchAt(key)
	if w == nil {
		return keyrange.Position{}, false
	}
	a, ok := w.advanced[r]
	return a.to, ok && a.origin <= offset && offset < a.to.Offset
}

type topicKey struct {
	name string
	id   image.TopicID
}

// Watches reports whether the lanes of a partition are looked up. ws may be nil.
func (ws *Watcher) Watches(key layout.Key) bool { return ws.watchAt(key) != nil }

// Take takes a successful lookup of a watched partition, and reports whether the group has to be reconciled.
func (ws *Watcher) Take(pi *image.PartitionImage, b *event.Backlog) (news bool) {
	w := ws.watchAt(layout.KeyOf(pi))
	news = ws.takeBacklogs(pi, w, b)
	news = ws.takeRefusal(w, b) || news
	news = ws.takePlacement(b) || news
	news = ws.takeClaim(pi, w, b) || news
	news = ws.takeRetries(pi, w) || news
	return news
}

// BacklogOf returns the last result for a lane of a watched partition. atEnd says that its member could fetch no unprocessed record.
func (ws *Watcher) BacklogOf(key layout.Key, r keyrange.Range) (_ event.RangeBacklog, atEnd, ok bool) {
	b, ok := ws.watchAt(key).backlogs.find(r)
	return b.RangeBacklog, b.atEnd, ok
}

// reachedBy returns the offset below which a lane is known to have no uncommitted record.
func (ws *Watcher) reachedBy(key layout.Key, r keyrange.Range) int64 {
	low, _ := ws.partitionOf(key).Frontier.Low(r)
	return max(low.Offset, ws.watchOf(key).backlogs.of(r).Next.Offset)
}

// forgetLanes drops what the lookups have shown of each lane.
func (w *watch) forgetLanes() {
	w.backlogs = nil
	clear(w.advanced)
}
