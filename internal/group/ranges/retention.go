package ranges

import (
	"maps"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Records below the log start cannot be processed, so the frontier is raised to it. But a consumer of a group with lanes is to learn of
// a loss as on Kafka, by OFFSET_OUT_OF_RANGE. Its offset therefore stays if the log start has passed all slots of the partition.

// passLogStart handles the part of a frontier that is below the log start offset. Parked slots are left to [Group.followParks].
func (g *Group) passLogStart(key layout.Key, pi *image.PartitionImage, logStart int64) {
	l, low := g.logOf(key), logStart
	running := g.running(pi)
	for _, r := range running {
		at, _ := pi.Frontier.Low(r)
		low = min(low, at.Offset)
	}
	lowestValid := logStart - g.resumeGap()
	if low >= lowestValid {
		l.deleted = nil
		return
	}
	switch {
	case g.showsLoss(key, logStart):
		if noted, known := l.deleted[keyrange.Whole()]; !known || noted != low {
			l.deleted = map[keyrange.Range]int64{keyrange.Whole(): low}
			g.noticeDeleted(key, low, logStart)
		}
	case g.onlyConsumers() && pi.Lanes != nil && g.LaneState.Mode(g.Name).Enabled() && !g.lanes.Merges(key):
		g.passLanes(key, pi, l)
	default:
		for _, r := range running {
			g.raise(key, r, lowestValid)
		}
		g.noticeDeleted(key, low, logStart)
	}
}

// resumeGap returns the distance from a committed offset to the one at which the group's consumers are known to resume: 0 or 1.
func (g *Group) resumeGap() int64 {
	return int64(layout.OneIf(g.onlyConsumers() && g.Leader.Durable.LaneTrust(g.Name).ResumesAfter))
}

// showsLoss reports whether the log start has passed all slots of a partition whose consumers are to learn that.
func (g *Group) showsLoss(key layout.Key, logStart int64) bool {
	pi := g.partitionOf(key)
	if pi == nil || !g.onlyConsumers() {
		return false
	}
	high, _ := pi.UnparkedFrontier().High(keyrange.Whole())
	return high.Offset < logStart
}

// onlyConsumers reports whether the group has lanes, and no worker.
func (g *Group) onlyConsumers() bool { return g.lanes != nil && !g.hasRangeMember() }

// passLanes takes the lanes below the log start a step further, by the last lookup. Like an advance, it stops short of a lane's next
// record; some clients resume after their committed offset.
func (g *Group) passLanes(key layout.Key, pi *image.PartitionImage, l *logState) {
	if !g.lanes.Watcher().Watches(key) {
		return
	}
	if l.deleted == nil {
		l.deleted = make(map[keyrange.Range]int64)
	}
	maps.DeleteFunc(l.deleted, func(r keyrange.Range, _ int64) bool { return pi.LaneAt(r.Lo) != r })
	lowest := l.start
	for r := range layout.UnparkedCut(pi) {
		low, _ := pi.Frontier.Low(r)
		b, atEnd, lookedUp := g.lanes.Watcher().BacklogOf(key, r)
		switch noted, known := l.deleted[r]; {
		case low.Offset >= l.start || !lookedUp:
		case g.passesDeleted(l, r, low.Offset) && b.From > low.Offset && !b.Lost: // searched from the log start
			to := l.start
			if b.Next.Offset <= l.start && !atEnd {
				to--
			}
			if to > low.Offset {
				g.raise(key, r, to)
				l.deleted[r] = to
			}
		case b.From < low.Offset, b.From == low.Offset && known && noted == low.Offset:
		case b.From == low.Offset && b.Next.Offset > low.Offset+1: // it is advanced first
		case b.Next.Offset < l.start:
			l.deleted[r] = low.Offset
			lowest = min(lowest, low.Offset)
		}
	}
	if lowest < l.start {
		g.noticeDeleted(key, lowest, l.start)
	}
}

// passesDeleted reports whether a lane with a committed offset goes on at the log start.
func (g *Group) passesDeleted(l *logState, r keyrange.Range, offset int64) bool {
	noted, known := l.deleted[r]
	return known && r != keyrange.Whole() && noted == offset
}

// resetOffset returns the offset that a consumer's negative commit stands for. Kafka stores it, and the client then applies its reset
// policy. A frontier has no such value, and -1 does not tell the policy, so it moves an offset no further than into the log.
func (g *Group) resetOffset(key layout.Key, r keyrange.Range, committed int64) int64 {
	pi := g.partitionOf(key)
	if pi == nil || committed != event.AskEarliest && g.Image.Uncommitted(pi) {
		return committed
	}
	g.wantLookup(key) // the client knows newer bounds, and resets again until the leader has them
	l := g.logOf(key)
	if committed == event.AskEarliest {
		return max(l.start, 0)
	}
	low, _ := pi.Frontier.Low(r)
	return max(l.start, low.Offset)
}

func (g *Group) raise(key layout.Key, r keyrange.Range, to int64) {
	ch := layout.ChangeOf(image.ChangeRaise, key, r, 0, 0)
	ch.Position = keyrange.Position{Offset: to, LeaderEpoch: keyrange.NoLeaderEpoch}
	g.logChanges = append(g.logChanges, ch)
}

func (g *Group) noticeDeleted(key layout.Key, from, logStart int64) {
	g.Leader.Notice(event.Notice{
		Kind: event.RecordsGone, Group: g.Name, Generation: g.Generation, Subject: key.Subject().Between(from, logStart), Count: int(min(logStart-from, 1<<31-1)),
		Reason: key.String() + ": offsets " + strconv.FormatInt(from, 10) + " to " + strconv.FormatInt(logStart, 10) +
			" were removed from the log before all of them were processed",
	})
}
