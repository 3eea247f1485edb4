package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A partition with records is split only after a commit. A consumer that commits at its next poll has by then taken another batch, for which
// the revocation would wait too. So a classic owner is told to rejoin at once, and commits as it does. A group that never commits repeats records
// then, so it is told only when a member has just joined, for which Kafka would revoke the partition as well.

const (
	// PromptWithin is for how long after a join owners are told to rejoin. It covers the waits for facts and for cached Metadata.
	PromptWithin = 15 * time.Second
	// commitPatience is how long a missing first commit is not worth a warning: the default of max.poll.interval.ms.
	commitPatience = 5 * time.Minute
)

// awaitFirstCommit notes that only a commit is missing for the split of a partition.
func (pl *Planner) awaitFirstCommit(ts *topicSet, key layout.Key, w *watch) {
	text := key.String() + " stays whole until the group has committed an offset of it"
	ts.uncommitted = append(ts.uncommitted, key)
	if pl.leader.Now >= w.since+commitPatience {
		pl.note(text)
		return
	}
	pl.replanBy(w.since + commitPatience)
	pl.noteWait(text)
}

// noteWait adds a note that needs nobody's attention.
func (pl *Planner) noteWait(text string) {
	if len(pl.waits) < maxNotes && !slices.Contains(pl.waits, text) {
		pl.waits = append(pl.waits, text)
	}
}

// prepareFirstSplit has the members of a topic set shown the lanes while no partition can be split for want of a commit.
func (pl *Planner) prepareFirstSplit(ts *topicSet) {
	ts.prepares = len(ts.laneTopics) == 0 && !ts.hasWorkers
	for i := 0; ts.prepares && i < len(ts.uncommitted); i++ {
		ts.laneTopics = append(ts.laneTopics, ts.uncommitted[i].Topic)
	}
}

// expectLanes divides such a topic set on trial, so that the counts rise far enough. It uses no number of the pool.
func (pl *Planner) expectLanes(ts *topicSet) {
	if !ts.prepares || ts.undecided || len(ts.uncommitted) == 0 {
		return
	}
	for _, copartitions := range groupBy(ts.copartitions, func(cp *copartitioned) string { return cp.keys[0].Topic }) {
		t := pl.lanes.Tables.Of(copartitions[0].keys[0].Topic)
		if !copartitions[0].crowded {
			continue
		}
		numbering := t.Numbering(pl.group.Name)
		in := lane.Input{Members: pl.poolOf(ts, copartitions), MaySplit: func(i int, r keyrange.Range) bool {
			low, _ := lane.Halves(r)
			return !numbering.Pooled(lane.Lane{Partition: copartitions[i].keys[0].Partition, Range: low})
		}}
		in.Grain = pl.grainOf(ts, copartitions)
		ts.balance.grain, ts.balance.announced = in.Grain, true
		for _, cp := range copartitions {
			in.Columns = append(in.Columns, lane.Column{Pieces: cp.pieces, Partitions: 1, Splittable: true})
		}
		lane.Divide(&in)
		for i, cp := range copartitions {
			if pieces := in.Columns[i].Pieces; len(pieces) > 1 {
				cp.expected = pieces
			}
		}
	}
}

// TargetExpired reports whether a wait has ended on which the target depends. A first commit cannot wait for the next lookup: its member
// would get the partition back whole. pl may be nil.
func (pl *Planner) TargetExpired() bool {
	return pl != nil && (pl.replanAt > 0 && pl.leader.Now >= pl.replanAt || pl.plannedProbe != pl.probeVersion() ||
		slices.ContainsFunc(pl.host.Members(), pl.hasPledged) ||
		slices.ContainsFunc(pl.topicSets, func(ts *topicSet) bool { return slices.ContainsFunc(ts.uncommitted, pl.hasCommit) }))
}

// promptCommits tells the classic owners of partitions without a commit to rejoin, once the lanes could be granted. Idle members
// meanwhile read Metadata and wait in a SyncGroup, which spares them a heartbeat interval after the commit.
func (pl *Planner) promptCommits(promptUntil time.Duration) {
	for _, ts := range pl.topicSets {
		if pl.leader.Now >= promptUntil || !ts.prepares || ts.undecided || ts.laneHolders() < 2 || !pl.allKnowLanes(ts) {
			continue
		}
		var prompted image.TopicID
		for _, key := range ts.uncommitted {
			pi := pl.partitionOf(key)
			if pi == nil {
				continue
			}
			mb := pl.host.Owner(pi.SoleOwner(keyrange.Whole()).Worker)
			if mb != nil && mb.Profile == nil && !mb.Joined && !mb.AwaitsResponse() && mb.SyncedAt <= promptUntil-PromptWithin && !pl.mayBeLiveFeed(mb, key) {
				mb.MustRevoke = true
				prompted = key.ID
			}
		}
		for _, mb := range ts.admitted {
			if prompted != (image.TopicID{}) && !mb.Holds && mb.Profile == nil && mb.noLanes == "" && !slices.Contains(ts.deferred, mb) {
				mb.ExpectsLane = mb.sees[prompted] > 0
				mb.CanAcquire = mb.CanAcquire || !mb.ExpectsLane
			}
		}
	}
}

// mayBeLiveFeed reports whether an owner may have begun at the log end, in a group that never commits. A rejoin that Kafka would not have
// had takes it back to its secured start. It has no backlog either, so its split can wait for an ordinary commit.
func (pl *Planner) mayBeLiveFeed(mb *Member, key layout.Key) bool {
	if !pl.leader.Config.Lanes.Inspects || pl.doubts.Excuses(mb, pl.leader.Now) || layout.HasAnyCommit(pl.group) {
		return false
	}
	p := pl.group.PositionOf(key.Topic, key.ID, key.Partition)
	return !p.FromStart && (!p.Exact || p.Start > max(0, pl.host.Log(key).Start))
}

// PromptsAtConversion reports whether a group has just rebalanced, or is one that commits. A rejoin of the latter shows where it begins a
// quiet topic.
func PromptsAtConversion(g *kind.Group) bool {
	cohorts, _ := cohortsOf(g.Leader.Durable, plainSubscribers(g.Image))
	return g.Leader.Wall-g.Image.StateTime < PromptWithin.Milliseconds() || slices.ContainsFunc(cohorts, func(c *cohort) bool { return c.hasOffsets(g.Image) })
}

func (c *cohort) hasOffsets(im *image.Group) bool {
	return slices.ContainsFunc(c.topics, func(t *image.Topic) bool { return im.HighestPartition(t.Name, t.ID) >= 0 })
}

func (pl *Planner) allKnowLanes(ts *topicSet) bool {
	for _, name := range ts.laneTopics {
		t := pl.lanes.Tables.Of(name)
		for _, mb := range ts.admitted {
			if count, until := t.Usable(lane.Client(mb.Client), mb.AddedAt); (count == 0 || until > 0) && mb.noLanes == "" && !slices.Contains(ts.deferred, mb) {
				return false
			}
		}
	}
	return true
}

// nothingToRead reports whether a partition without a commit has no record for the group, although its log has older ones: it was split at
// the log end, or its owner began there. The second counts only where it would keep a joined partition with a commit whole.
func (ws *Watcher) nothingToRead(pi *image.PartitionImage, w *watch, end int64) bool {
	if pi.Lanes != nil {
		return pi.Frontier.LowWatermark().Offset == end
	}
	cp := ws.copartitions[layout.KeyOf(pi)]
	if cp == nil || !cp.topicSet.joins || !cp.detached && !slices.ContainsFunc(cp.keys, ws.hasCommit) {
		return false
	}
	if r := ws.group.Observed.Reading(pi, keyrange.Whole()); r.FirstKnown {
		w.beganAt = r.First
	}
	return w.beganAt == end
}
