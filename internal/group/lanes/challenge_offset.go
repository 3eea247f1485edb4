package lanes

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file has the chosen offset of a challenge, and keeps the invariants that challenge.go lists for it.

// prepare chooses the offset, and follows its holds to all daemons.
func (c *challenge) prepare(pl *Planner, pi *image.PartitionImage) {
	key := layout.KeyOf(pi)
	if commit := pi.Frontier.LowWatermark().Offset; c.heldFrom == 0 || commit != c.commit { // a transaction may end after the release
		c.commit, c.chosen = commit, pl.chooseOffset(key, commit)
		c.heldFrom, c.confirmed = 0, false
		c.rehearsal = c.chosen > 0 && !pl.group.Observed.HasFetched(c.client.ID)
		if c.rehearsal {
			c.chosen = 0
		}
	}
	t := pl.lanes.Tables.Of(key.Topic)
	if c.heldFrom == 0 && t.KeepsHold(pl.group.Name, func(h lane.Hold) bool {
		return h.Partition == key.Partition && h.IsWhole() && h.Offset == c.chosen && h.IsChallenge() == (c.chosen > 0) &&
			!slices.ContainsFunc(h.Clients, func(held lane.Client) bool { return !held.Matches(lane.Client(c.client)) }) // a former owner's
	}) {
		c.heldFrom = t.Table().Sequence
	}
	if c.confirmed || c.heldFrom == 0 || t.AppliedByAll == nil || t.AppliedByAll.Sequence < c.heldFrom {
		return
	}
	if t.Spread == event.SpreadToLiving && c.chosen > 0 {
		if pl.challenges.doubts == 0 || pl.leader.Now < pl.challenges.retryAt { // it may only be restarting
			c.giveUp(pl, key, "a daemon is down")
			return
		}
		c.chosen = 0
	}
	c.confirmed = c.chosen == 0 || t.Spread == event.SpreadToAll
}

// chooseOffset returns 0 if only the real commit may be told. It avoids the log start, where an application may seek by itself, and the
// offset of another group's challenge, whose answer would look the same.
func (pl *Planner) chooseOffset(key layout.Key, commit int64) int64 {
	start := pl.host.Log(key).Start
	chosen := max(commit-challengeDepth, start+1)
	for table := pl.leader.Durable.LaneTable(key.Topic); table != nil && slices.ContainsFunc(table.Holds, func(h lane.Hold) bool {
		return h.IsChallenge() && h.Group != pl.group.Name && h.Partition == key.Partition && h.Offset == chosen
	}); {
		chosen++
	}
	// With --no-merge the member may answer at the commit, where it cannot be told from a neighbour however often it is asked.
	hopeless := pl.mode == lane.NoMerge && pl.challenges.doubts > 0
	if start < 0 || chosen >= commit || hopeless || plant.ChallengeAtCommit {
		return 0
	}
	return chosen
}

// Challenge puts the chosen offsets into the response to an owner's OffsetFetch. A classic member's request has no member id, so it is
// known by its client id and host. pl may be nil.
func (pl *Planner) Challenge(client image.Client, memberID *string, topics []event.FetchedTopic) {
	if pl == nil || len(pl.challenges.running) == 0 {
		return
	}
	for _, t := range topics {
		for i := range t.Partitions {
			p, key := &t.Partitions[i], layout.NewKey(t.Topic, t.ID, t.Partitions[i].Partition)
			c := pl.challenges.running[key]
			if c == nil || c.phase != asking || !c.confirmed || p.Code != image.None || p.Offset < c.chosen || !pl.host.HoldsWhole(c.owner, key) ||
				pl.lanes.Client(client) != pl.lanes.Client(c.client) || memberID != nil && *memberID != "" && *memberID != c.owner.ID {
				continue
			}
			if !c.asked {
				c.asked, c.since = true, pl.leader.Now
			}
			if c.chosen > 0 { // the metadata may list finished records by their distance from the real offset
				p.Offset, p.LeaderEpoch = c.chosen, keyrange.NoLeaderEpoch
				p.Metadata = ""
				pi := pl.partitionOf(key)
				pl.challenges.told[layout.KeyOf(pi)] = c.chosen
				pl.watchdog.memory.Tell(trust.Merge{Topic: pi.Topic, ID: pi.ID, Partition: pi.Partition, Offset: c.chosen})
			}
		}
	}
}

// DropsCommit reports whether a challenge keeps an offset of a whole partition from being stored. Besides a lower one, that is any of a
// member that was told the chosen offset: it may have reset to the log end. With --no-merge it may rightly have gone on from its own offset.
// owner is the client of the sender if that holds the partition, else nil. pl may be nil.
func DropsCommit(g *kind.Group, pl *Planner, pi *image.PartitionImage, owner *image.Client, offset int64) bool {
	if pi == nil || plant.ChallengeStored {
		return false
	}
	if g.Leader.Durable.LaneTable(pi.Topic).ChallengeOf(g.Name, pi.Partition) == nil {
		// Some clients commit a revoked partition late, when they may have it back.
		return pl != nil && offset > 0 && offset == pl.challenges.told[layout.KeyOf(pi)] && offset < pi.Frontier.LowWatermark().Offset
	}
	if offset < pi.Frontier.LowWatermark().Offset {
		return true
	}
	if pl == nil {
		return false
	}
	c := pl.challenges.running[layout.KeyOf(pi)]
	if c == nil || !c.misled() {
		return false
	}
	// A hold may outlast its member. An owner with another client id was told nothing, and is served.
	return c.phase == ending || pl.mode != lane.NoMerge && (owner == nil || owner.ID == c.client.ID)
}

// addHolds asks for the hold of all records, which must not stop another group, and for that of the chosen offset, which may. c may be nil.
func (c *challenge) addHolds(pl *Planner, n *kind.LaneNeeds, key layout.Key) {
	if c == nil || c.phase == lifting {
		return
	}
	n.Holds = append(n.Holds, lane.Hold{
		Group: pl.group.Name, Partition: key.Partition, Ranges: []keyrange.Range{keyrange.Whole()}, Until: renewedUntil(pl.leader.Wall),
		Clients: []lane.Client{pl.lanes.Client(c.client)},
	})
	if c.chosen > 0 {
		n.SharedHolds = append(n.SharedHolds, lane.Challenge(pl.group.Name, key.Partition, c.chosen, c.client.ID))
		n.Confirms = n.Confirms || c.phase == asking && !c.confirmed
	}
}

// provideStrayHolds keeps and lifts the holds of challenges in the topics that the target no longer divides, since these never expire.
func (pl *Planner) provideStrayHolds() {
	pl.challenges.topics = slices.DeleteFunc(pl.challenges.topics, func(topic string) bool {
		keys := slices.DeleteFunc(layout.SortedKeys(pl.challenges.running), func(key layout.Key) bool { return key.Topic != topic })
		t := pl.lanes.Tables.Of(topic)
		if len(keys) == 0 && !t.MayHaveChallenge(pl.group.Name) {
			return true
		}
		if !slices.ContainsFunc(pl.topicSets, func(ts *topicSet) bool { return slices.Contains(ts.topics, pl.leader.Durable.Topic(topic)) }) {
			needs := new(kind.LaneNeeds)
			for _, key := range keys {
				pl.challenges.running[key].addHolds(pl, needs, key)
			}
			t.Provide(pl.group.Name, needs)
		}
		return false
	})
}
