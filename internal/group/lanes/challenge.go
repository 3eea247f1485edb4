package lanes

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/observe"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file challenges a group before its first split: does the application begin where OffsetFetch tells it to?
//
// For example, a sink has committed offset 1000, and has stored the same offset in its database. It has none for a lane, so it would begin
// each lane at the commit, and lose the rows that it has dropped at a revocation. Its requests are those of any other consumer as long as
// the two offsets agree. So the daemon makes them differ:
//
//  1. The owner gives the partition up for the split. The daemon chooses offset 749, and has all daemons hold the owner there.
//  2. The owner gets the whole partition back, and its OffsetFetch returns 749. It is served no records, so the next revocation finds
//     neither a poll to wait for nor a buffer to drop.
//  3. A fetch at 749 passes, and the group is never challenged again. The sink fetches at 1000, and its group stays whole with a finding.
//     If the fetch cannot be told from those of other readers, there is no split, and the daemon tries again later.
//  4. The owner gives the partition up again, and only then is the hold lifted.
//
// The chosen offset lies inside the log, because sarama resets at any other without a fetch. It lies below the commit, so that a fault could
// repeat records but skip none. These invariants keep it from doing even that:
//
//   - It is told only after every daemon has confirmed its hold, which is replicated and does not expire. A daemon keeps it across a crash,
//     and answers a fetch there with neither records nor OFFSET_OUT_OF_RANGE.
//   - The hold stays until the owner has been sent an assignment without the partition. A new leader finds the hold, and sees to that.
//   - While the hold stands, no commit lowers the partition's offset.
//
// In three cases no other offset is safe, and the real commit is told: the log has no room below it, a daemon is gone and may still serve
// fetches, or a daemon runs a release that does not know the hold. That weaker test misses a sink whose offsets agree, so its pass counts
// for one split only. A partition without a commit has no offset to compare, and a park cannot wait, so neither is challenged.

const (
	// challengeDepth is how far the chosen offset lies below the commit. A sink passes by chance if it is exactly that far behind, which
	// would be common with a few records. With this many it is rare, and they are still less than the poll that any crash repeats.
	challengeDepth = 251
	// challengePatience is how long a challenge may go on in doubt. It is also the first pause before another.
	challengePatience = 30 * time.Second
)

// challengePhase is the state of a [challenge].
//
//	clearing → asking → passed
//	asking → clearing, once, if an eager owner may have kept its position
//	any → abandoned
type challengePhase uint8

const (
	clearing  challengePhase = iota // the owner has to lose its position first
	asking                          // it gets the partition back, and its first fetch is awaited
	passed                          // it gives the partition up for the lanes
	abandoned                       // it has to lose its position at the chosen offset before anything else
)

// challenge is the state of one partition, from its release for a split until that is made or called off.
type challenge struct {
	phase challengePhase
	owner *Member
	since time.Duration // when nothing was in doubt for the last time

	commit    int64
	chosen    int64  // the offset that OffsetFetch returns in place of commit; 0: it returns the real one
	heldFrom  uint64 // the sequence of the first lane table that has the holds; 0: none has yet
	confirmed bool   // all daemons apply the holds
	asked     bool   // the owner has been answered by OffsetFetch
	cleared   bool   // the owner is known to have had no position at the grant

	// releasedAfter is the time of the owner's last assignment that had the partition; nil while it holds the partition.
	releasedAfter *time.Duration
}

// challenges is the planner's state of all of them.
type challenges struct {
	running map[layout.Key]*challenge
	topics  []string // those whose tables may have holds of a challenge
	doubts  int      // attempts that have ended in doubt
	doubt   string   // the note of the last one
	retryAt time.Duration
}

// misled reports whether the owner may have its position at the chosen offset.
func (c *challenge) misled() bool { return c.asked && c.chosen > 0 }

// inheritChallenges abandons the challenges of a former leader, which may have told their offsets.
func (pl *Planner) inheritChallenges() {
	pl.challenges.running = make(map[layout.Key]*challenge)
	for _, pi := range pl.group.Image.Ranges.Partitions {
		if h := pl.leader.Durable.LaneTable(pi.Topic).ChallengeOf(pl.group.Name, pi.Partition); h != nil {
			pl.challenges.noteTopic(pi.Topic)
			if !plant.ChallengeForgotten {
				pl.challenges.running[layout.KeyOf(pi)] = &challenge{phase: abandoned, chosen: h.Offset, asked: true}
			}
		}
	}
}

func (cs *challenges) noteTopic(topic string) {
	if !slices.Contains(cs.topics, topic) {
		cs.topics = append(cs.topics, topic)
	}
}

// needsChallenge reports whether a partition may be split only after a challenge.
func (pl *Planner) needsChallenge(key layout.Key) bool {
	return !pl.watchdog.memory.Resumed && pl.mayChallenge(key)
}

func (pl *Planner) mayChallenge(key layout.Key) bool {
	pi := pl.partitionOf(key)
	return pi != nil && pi.Lanes == nil && pl.leader.Config.Lanes.Inspects && pl.mode.Enabled() && !pl.lanes.Options(pl.group.Name).Force &&
		!pl.group.Image.Uncommitted(pi) && !pl.isProbing()
}

// candidateOf returns the member to challenge with a partition that the target splits: the last owner of its co-partitioned set, or else
// one of the next. It returns nil if there is no such split, or only workers take part in it.
func (pl *Planner) candidateOf(key layout.Key) *Member {
	cp := pl.copartitions[key]
	if cp == nil || cp.forced || len(pl.host.Target().Of(key)) < 2 {
		return nil
	}
	var candidates []*Member
	if pi := pl.partitionOf(cp.keys[0]); pi != nil {
		candidates = append(candidates, pl.host.Member(pl.group.Observed.LastOwner(pi)))
	}
	for _, p := range cp.pieces {
		candidates = append(candidates, pl.host.Owner(p.Owner))
	}
	if i := slices.IndexFunc(candidates, func(mb *Member) bool { return slices.Contains(cp.topicSet.members, mb) && mb.Plain }); i >= 0 {
		return candidates[i]
	}
	return nil
}

// reconcileChallenges continues, ends and begins challenges, before the partitions are reconciled.
func (pl *Planner) reconcileChallenges() {
	running := pl.challenges.running
	for _, key := range layout.SortedKeys(running) {
		if pi := pl.partitionOf(key); pi == nil || pi.Lanes != nil || !running[key].step(pl, pi) {
			delete(running, key)
		}
	}
	for _, pi := range pl.group.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		if pi.Owners.Len() > 0 || running[key] != nil || !pl.needsChallenge(key) || pl.host.ReplanIsDue() {
			continue
		}
		if owner := pl.candidateOf(key); owner != nil {
			c := &challenge{phase: asking, owner: owner, since: pl.leader.Now, cleared: owner.Cooperative}
			if !c.cleared && (pl.challenges.doubts > 0 || pl.mayKeepPosition(owner, pi)) {
				c.phase = clearing
			}
			running[key] = c
			pl.challenges.noteTopic(key.Topic)
			c.step(pl, pi)
		}
	}
	if pl.group.Observed.ExpectsFirstFetch(pl.leader.Now) && pl.hurriedAt != pl.leader.Now {
		pl.hurriedAt = pl.leader.Now
		pl.leader.Effects.Lanes.BacklogsDue = true
	}
}

// mayKeepPosition reports whether an eager member is known to keep the position and the fetched records of a partition that it gets back in
// the same rebalance. Any other such member shows that in its first attempt, which costs it a poll.
func (pl *Planner) mayKeepPosition(mb *Member, pi *image.PartitionImage) bool {
	return strings.HasPrefix(mb.Client.ID, "kafka-python-") || pl.group.Observed.KeptPosition(pi)
}

// step takes a challenge further, and reports whether it goes on.
func (c *challenge) step(pl *Planner, pi *image.PartitionImage) bool {
	key := layout.KeyOf(pi)
	if c.owner == nil { // it is inherited
		c.owner = cmp.Or(pl.host.Owner(pi.SoleOwner(keyrange.Whole()).Worker), pl.candidateOf(key), pl.firstTargetOf(key))
	}
	if c.owner == nil || pl.host.Member(c.owner.ID) != c.owner || !c.owner.Plain {
		return false
	}
	holds := pl.host.HoldsWhole(c.owner, key)
	if holds {
		c.releasedAfter = nil
	} else if c.releasedAfter == nil {
		c.releasedAfter = new(c.owner.SyncedAt)
	}
	// An eager member gives up everything when it rejoins, but may keep its position if the next assignment has the partition again.
	lostPosition := !holds && (c.owner.Cooperative || c.owner.SyncedAt != *c.releasedAfter)
	if !pl.mayChallenge(key) || pl.candidateOf(key) == nil || !slices.Contains(pl.copartitions[key].topicSet.members, c.owner) {
		c.phase = abandoned
	}
	if c.phase == clearing && lostPosition {
		c.phase, c.since = asking, pl.leader.Now
		c.asked, c.cleared = false, true
	}
	if c.phase <= asking && !holds && !c.asked {
		c.prepare(pl, pi)
	}
	if c.phase == asking {
		c.judge(pl, pi, holds)
	}
	return c.phase != abandoned || c.misled() && !lostPosition
}

func (pl *Planner) firstTargetOf(key layout.Key) *Member {
	if pieces := pl.host.Target().Of(key); len(pieces) > 0 {
		return pl.host.Owner(pieces[0].Worker)
	}
	return nil
}

// prepare chooses the offset, and follows its holds to all daemons.
func (c *challenge) prepare(pl *Planner, pi *image.PartitionImage) {
	key := layout.KeyOf(pi)
	if commit := pi.Frontier.LowWatermark().Offset; c.heldFrom == 0 || commit != c.commit { // a transaction may end after the release
		c.commit, c.chosen = commit, pl.chooseOffset(key, commit)
		c.heldFrom, c.confirmed = 0, false
	}
	t := pl.lanes.Tables.Of(key.Topic)
	if c.heldFrom == 0 && t.KeepsHold(pl.group.Name, func(h lane.Hold) bool {
		return h.Partition == key.Partition && h.IsWhole() && h.Offset == c.chosen && h.IsChallenge() == (c.chosen > 0)
	}) {
		c.heldFrom = t.Table().Sequence
	}
	if c.confirmed || c.heldFrom == 0 || t.AppliedByAll == nil || t.AppliedByAll.Sequence < c.heldFrom {
		return
	}
	if t.Spread == event.SpreadToLiving {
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
	if start < 0 || chosen >= commit || hopeless || !pl.leader.Config.Reached(version.V2) || plant.ChallengeAtCommit {
		return 0
	}
	return chosen
}

// judge takes the owner's answer, if there is one.
func (c *challenge) judge(pl *Planner, pi *image.PartitionImage, holds bool) {
	key, now := layout.KeyOf(pi), pl.leader.Now
	answer, offset := pl.group.Observed.AnswerOf(pi, c.chosen)
	if answer == observe.AtChosen && !c.misled() { // the owner cannot know that offset yet
		answer = observe.Unclear
	}
	switch {
	case !holds && !c.confirmed:
		if now >= c.since+challengePatience {
			c.giveUp(pl, key, "not all daemons have confirmed that they withhold its records")
		}
	case holds && !c.cleared && answer < observe.AtChosen && pl.group.Observed.KeptPosition(pi): // it fetches only after its kept records
		c.phase = clearing
	case !holds, answer == observe.Unanswered:
		c.since = now // the owner is paused, or loads its state, so waiting costs it nothing
	case answer == observe.AtChosen:
		c.phase = passed
		pl.watchdog.memory.SetResumed(pl.watchdog.memory.KeptFor(lane.CauseFirstFetch) == nil)
		pl.watchdog.storeMemory()
	case answer == observe.AtCommit && pl.mode == lane.NoMerge,
		c.chosen == 0 && c.asked && (answer == observe.AtCommit || answer == observe.Unclear && now >= c.since+observe.FetchPatience),
		c.chosen == 0 && pl.mode == lane.NoMerge && answer == observe.Unclear && now >= c.since+observe.FetchPatience:
		c.phase = passed
	case c.chosen > 0 && (pl.host.Log(key).Start > c.chosen || pi.Frontier.LowWatermark().Offset <= c.chosen):
		c.giveUp(pl, key, "the log has lost the offset that its member was to fetch")
	case answer == observe.Unclear:
		if now >= c.since+challengePatience {
			c.giveUp(pl, key, "no fetch can be attributed to "+clientText(c.owner)+"; give it a client.id of its own, and if its "+
				"connections come from several addresses, set --group.lanes.scope client-id")
		}
	case !c.cleared:
		c.phase = clearing
	default:
		c.phase = abandoned
		pl.refuse(lane.Withheld, c.evidence(key, offset))
	}
}

// giveUp ends a challenge in doubt. The pauses grow, because each attempt interrupts the owner.
func (c *challenge) giveUp(pl *Planner, key layout.Key, why string) {
	c.phase = abandoned
	if cs := &pl.challenges; pl.leader.Now >= cs.retryAt { // the partitions of one attempt count once
		cs.retryAt = pl.leader.Now + min(challengePatience<<min(cs.doubts, 5), trust.FirstBackoff)
		cs.doubts++
		cs.doubt = "nothing is split until a test has shown that the application resumes from its commits; the test with " + key.String() +
			" will be repeated, since " + why
	}
	pl.host.Replan()
}

func (c *challenge) evidence(key layout.Key, offset int64) string {
	text := clientText(c.owner) + " began " + key.String() + " at offset " + strconv.FormatInt(offset, 10)
	switch {
	case !c.asked:
		return text + ", without asking OffsetFetch for the committed offset " + strconv.FormatInt(c.commit, 10)
	case c.chosen > 0:
		return text + ", although OffsetFetch had returned " + strconv.FormatInt(c.chosen, 10) + " as a test, in place of " + strconv.FormatInt(c.commit, 10)
	}
	return text + ", not at the committed offset " + strconv.FormatInt(c.commit, 10)
}

// awaitsRetry reports whether a partition stays whole because a challenge has ended in doubt, and notes that.
func (pl *Planner) awaitsRetry(key layout.Key) bool {
	if pl.leader.Now >= pl.challenges.retryAt || !pl.needsChallenge(key) {
		return false
	}
	pl.note(pl.challenges.doubt)
	pl.replanBy(pl.challenges.retryAt)
	return true
}

// challengesDue reports whether an inspection has brought the answer to a challenge.
func (pl *Planner) challengesDue() bool {
	for key, c := range pl.challenges.running { // the order is not seen
		if pi := pl.partitionOf(key); pi != nil && c.phase == asking {
			if answer, _ := pl.group.Observed.AnswerOf(pi, c.chosen); answer != observe.Unanswered && answer != observe.Unclear {
				return true
			}
		}
	}
	return false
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
				pl.lanes.Client(client) != pl.lanes.Client(c.owner.Client) || memberID != nil && *memberID != "" && *memberID != c.owner.ID {
				continue
			}
			c.asked = true
			if c.chosen > 0 { // the metadata may list finished records by their distance from the real offset
				p.Offset, p.LeaderEpoch = c.chosen, keyrange.NoLeaderEpoch
				p.Metadata = ""
			}
		}
	}
}

// DropsCommit reports whether a challenge keeps an offset of a whole partition from being stored. Besides a lower one, that is any of a
// member that was told the chosen offset: it may have reset to the log end. With --no-merge it may rightly have gone on from its own offset.
// pl may be nil.
func DropsCommit(g *kind.Group, pl *Planner, pi *image.PartitionImage, offset int64) bool {
	if pi == nil || g.Leader.Durable.LaneTable(pi.Topic).ChallengeOf(g.Name, pi.Partition) == nil || plant.ChallengeStored {
		return false
	}
	if offset < pi.Frontier.LowWatermark().Offset {
		return true
	}
	return pl != nil && pl.mode != lane.NoMerge && pl.challenges.running[layout.KeyOf(pi)] != nil && pl.challenges.running[layout.KeyOf(pi)].misled()
}

// addHolds asks for the hold of all records, which must not stop another group, and for that of the chosen offset, which may. c may be nil.
func (c *challenge) addHolds(pl *Planner, n *kind.LaneNeeds, key layout.Key) {
	if c == nil {
		return
	}
	n.Holds = append(n.Holds, lane.Hold{
		Group: pl.group.Name, Partition: key.Partition, Ranges: []keyrange.Range{keyrange.Whole()}, Until: holdEnd(pl.leader.Wall),
		Clients: []lane.Client{pl.lanes.Client(c.owner.Client)},
	})
	if c.chosen > 0 {
		n.SharedHolds = append(n.SharedHolds, lane.Challenge(pl.group.Name, key.Partition, c.chosen, c.owner.Client.ID))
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

// Challenges reports whether a challenge keeps records from a member. pl may be nil.
func (pl *Planner) Challenges(mb *Member) bool {
	return pl.hasChallenge(func(c *challenge) bool { return c.owner == mb })
}

// MustLosePosition reports whether a member is to be sent its assignment at once, because that lacks a challenged partition. pl may be nil.
func (pl *Planner) MustLosePosition(mb *Member) bool {
	return pl.hasChallenge(func(c *challenge) bool { return c.owner == mb && (c.phase == clearing || c.phase == abandoned) })
}

func (pl *Planner) hasChallenge(match func(*challenge) bool) bool {
	if pl == nil {
		return false
	}
	for _, c := range pl.challenges.running { // the order is not seen
		if match(c) {
			return true
		}
	}
	return false
}

// awaitsPass reports whether a challenge of a partition has yet to allow its split.
func (pl *Planner) awaitsPass(key layout.Key) bool {
	if c := pl.challenges.running[key]; c != nil && c.phase != abandoned {
		return c.phase != passed
	}
	return pl.needsChallenge(key) && pl.candidateOf(key) != nil
}

// eachChallengeMove is [Planner.EachMove] for a whole partition that a challenge keeps from its target, which it reports.
func (pl *Planner) eachChallengeMove(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece, m *Moves) (kept bool) {
	if pi.Lanes != nil {
		return false
	}
	c, free := pl.challenges.running[key], pi.Owners.Len() == 0
	maySplit := len(pieces) > 1 && pl.copartitions[key] != nil && !slices.ContainsFunc(pl.copartitions[key].keys, pl.awaitsPass)
	if c == nil && !free || maySplit && free {
		return false
	}
	t := pl.lanes.Tables.Of(key.Topic)
	for _, p := range pieces {
		mb := pl.host.Owner(p.Worker)
		if mb == nil || !mb.Plain {
			continue
		}
		// The next owners read Metadata meanwhile, and then wait in a SyncGroup, so that their lanes cost them no further heartbeat.
		if number, spread := pl.spreadNumber(t, mb, key, p.Range); spread && mb.Profile == nil && number >= mb.sees[key.ID] &&
			mb.staleUntil(t, number) == 0 && !pl.Challenges(mb) {
			m.Refresh(mb)
		} else {
			m.Awaits(mb)
		}
	}
	switch {
	case c == nil:
	case !free:
		m.Holds(c.owner)
		if d := pi.DrainAt(0); c.phase != asking && (d == nil || d.Returning) {
			m.Revoke(c.owner, c.owner.Workers[0].Number, keyrange.Whole(), -1)
		}
	case c.phase == clearing || c.phase == abandoned:
		m.Refresh(c.owner) // it rejoins after its assignment without the partition
	case c.phase == asking && c.confirmed && !pl.host.AwaitsTransaction(key, keyrange.Whole()):
		m.Grant(c.owner, c.owner.Workers[0].Number, keyrange.Whole())
	default:
		m.Awaits(c.owner)
	}
	return true
}
