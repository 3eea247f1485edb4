package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A partition with records is split only after a commit. A consumer that commits at its next poll has by then taken another batch, for which
// the revocation would wait too. So a classic owner is told to rejoin at once, and commits as it does. A group that never commits repeats records
// then, so it is told only when a member has just joined, for which Kafka would revoke the partition as well.

const (
	// promptWithin is for how long after a join owners are told to rejoin. It covers the waits for facts and for cached Metadata.
	promptWithin = 15 * time.Second
	// commitPatience is how long a missing first commit is not worth a warning: the default of max.poll.interval.ms.
	commitPatience = 5 * time.Minute
)

// awaitFirstCommit notes that only a commit is missing for the split of a partition.
func (g *Group) awaitFirstCommit(c *class, key layout.Key, w *watch) {
	l, text := g.lanes, key.String()+" stays whole until the group has committed an offset of it"
	c.uncommitted = append(c.uncommitted, key)
	w.awaitedCommit = true
	if g.Now >= w.since+commitPatience {
		l.note(text)
		return
	}
	l.replanBy(w.since + commitPatience)
	if len(l.waits) < maxNotes && !slices.Contains(l.waits, text) {
		l.waits = append(l.waits, text)
	}
}

// prepareFirstSplit has the members of a class shown the lanes while no partition can be split for want of a commit.
func (g *Group) prepareFirstSplit(c *class) {
	c.prepares = len(c.laneTopics) == 0 && !c.hasWorkers
	for i := 0; c.prepares && i < len(c.uncommitted); i++ {
		c.laneTopics = append(c.laneTopics, c.uncommitted[i].Topic)
	}
}

// expectLanes divides such a class on trial, so that the counts rise far enough. It uses no number of the pool.
func (g *Group) expectLanes(c *class) {
	if !c.prepares || c.undecided || len(c.uncommitted) == 0 {
		return
	}
	for _, columns := range groupBy(c.columns, func(col *column) string { return col.keys[0].Topic }) {
		t := g.Tables.Of(columns[0].keys[0].Topic)
		if !columns[0].crowded || t.Serial() {
			continue
		}
		numbering := t.Numbering(g.Name)
		in := lane.Input{Members: g.poolOf(c, columns), MaySplit: func(i int, r keyrange.Range) bool {
			low, _ := lane.Halves(r)
			return !numbering.Pooled(lane.Lane{Partition: columns[i].keys[0].Partition, Range: low})
		}}
		for _, col := range columns {
			in.Columns = append(in.Columns, lane.Column{Pieces: col.pieces, Partitions: 1, Splittable: true})
		}
		lane.Divide(&in)
		for i, col := range columns {
			if pieces := in.Columns[i].Pieces; len(pieces) > 1 {
				col.expected = pieces
			}
		}
	}
}

// targetExpired reports whether a wait has ended on which the target depends. A first commit cannot wait for the next lookup: its member
// would get the partition back whole.
func (g *Group) targetExpired() bool {
	l := g.lanes
	return l != nil && (l.replanAt > 0 && g.Now >= l.replanAt || l.probeVersion != g.probeVersion() ||
		slices.ContainsFunc(l.classes, func(c *class) bool { return slices.ContainsFunc(c.uncommitted, g.hasCommit) }))
}

// promptCommits tells the classic owners of partitions without a commit to rejoin, once the lanes could be granted.
func (g *Group) promptCommits() {
	for _, c := range g.lanes.classes {
		if g.Now >= g.promptUntil || !c.prepares || c.undecided || c.laneHolders() < 2 || !g.allKnowLanes(c) {
			continue
		}
		for _, key := range c.uncommitted {
			pi := g.partitionOf(key)
			if pi == nil {
				continue
			}
			mb := g.workers[pi.SoleOwner(keyrange.Whole()).Worker]
			if mb != nil && mb.profile == nil && !mb.joined && !mb.parked() && mb.syncedAt <= g.promptUntil-promptWithin && !g.mayBeLiveFeed(mb, key) {
				mb.mustRevoke = true
			}
		}
	}
}

// mayBeLiveFeed reports whether an owner may have begun at the log end, in a group that never commits. A rejoin that Kafka would not have
// had takes it back to its secured start. It has no backlog either, so its split can wait for an ordinary commit.
func (g *Group) mayBeLiveFeed(mb *member, key layout.Key) bool {
	if !g.Config.Lanes.Inspects || g.securing.excuses(mb, g.Now) || layout.HasAnyCommit(g.Group) {
		return false
	}
	p := g.PositionOf(key.Topic, key.ID, key.Partition)
	return !p.FromStart && (!p.Exact || p.Start > max(0, g.logOf(key).start))
}

// promptsAtConversion reports whether a group has just rebalanced, or is one that commits. A rejoin of the latter shows where it begins a
// quiet topic.
func (g *Group) promptsAtConversion() bool {
	cohorts, _ := cohortsOf(g.Durable, plainSubscribers(g.Image))
	return g.Wall-g.Image.StateTime < promptWithin.Milliseconds() || slices.ContainsFunc(cohorts, func(c *cohort) bool { return c.hasOffsets(g.Image) })
}

func (c *cohort) hasOffsets(im *image.Group) bool {
	return slices.ContainsFunc(c.topics, func(t *image.Topic) bool { return im.HighestPartition(t.Name, t.ID) >= 0 })
}

func (g *Group) allKnowLanes(c *class) bool {
	for _, name := range c.laneTopics {
		t := g.Tables.Of(name)
		for _, mb := range c.admitted {
			if count, until := t.Usable(lane.Client(mb.Client), mb.addedAt); (count == 0 || until > 0) && mb.noLanes == "" && !slices.Contains(c.deferred, mb) {
				return false
			}
		}
	}
	return true
}

// SplitsAtJoin reports whether a stable classic group is to be converted for a new member that makes it need lanes. A classic
// rebalance would wait for the owners' polls, and then give them another. An eager group with commits has that rebalance all the same:
// it shows whether the members resume from them.
func SplitsAtJoin(g *kind.Group, j *event.Join) bool {
	im := g.Image
	if g.Busy || im == nil || im.IsRange() || im.IsConsumer() || g.State != kind.StateStable || !g.LaneMode(g.Name).Enabled() ||
		j.InstanceID != nil || im.MemberIndex(j.MemberID) >= 0 || len(im.Members) >= g.Config.MaxSize || Unfit(g) != "" ||
		!slices.ContainsFunc(j.Protocols, func(p image.Protocol) bool { return p.Name == im.Protocol }) {
		return false
	}
	subscribers := plainSubscribers(im)
	if len(subscribers) == 0 || !slices.Equal(subscribers[0].topics, slices.Sorted(slices.Values(j.Subscription.Topics))) {
		return false
	}
	cohorts, _ := cohortsOf(g.Durable, append(subscribers, subscribers[0]))
	if !slices.ContainsFunc(cohorts, func(c *cohort) bool { return c.crowded && (j.Subscription.Cooperative || !c.hasOffsets(im)) }) {
		return false
	}
	trial := New(g) // a conversion that fails would refuse the join
	why, _ := trial.composeBegin(trial.newComposer(), nil)
	return why == ""
}

// nothingToRead reports whether a partition without a commit has no record for the group, although its log has older ones: it was split at
// the log end, or its owner began there. The second counts only where it would keep a joined partition with a commit whole.
func (g *Group) nothingToRead(pi *image.PartitionImage, w *watch, end int64) bool {
	if pi.Lanes != nil {
		return pi.Frontier.LowWatermark().Offset == end
	}
	col := g.lanes.columns[layout.KeyOf(pi)]
	if col == nil || !col.class.joins || !col.detached && !slices.ContainsFunc(col.keys, g.hasCommit) {
		return false
	}
	if r := g.Observed.Reading(pi, keyrange.Whole()); r.FirstKnown {
		w.beganAt = r.First
	}
	return w.beganAt == end
}
