package lanes

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group/image"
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
//  4. The other members get their lanes at once, since the owner can read nothing. It gives the partition up at its next heartbeat, and
//     only then is the hold lifted.
//
// The chosen offset lies inside the log, because sarama resets at any other without a fetch. It lies below the commit, so that a fault could
// repeat records but skip none. These invariants keep it from doing even that:
//
//   - It is told only if fetches under the owner's client id have been seen, since the hold goes by that id. Otherwise the owner first
//     gets the partition with the real commit, as a rehearsal. A member that fetches under another id never gets beyond that.
//   - It is told only after every daemon has confirmed its hold, which is replicated and does not expire. A daemon keeps it across a crash,
//     and answers a fetch there with neither records nor OFFSET_OUT_OF_RANGE.
//   - The hold stays until the owner has been sent an assignment without the partition. A new leader finds the hold, and sees to that.
//   - While the hold stands, no commit lowers the partition's offset.
//
// In two cases no other offset is safe, and the real commit is told: the log has no room below it, or a daemon stays away and may still
// serve fetches. That weaker test misses a sink whose offsets agree, so its pass counts for one split only. A partition without a commit has no
// offset to compare, and a park cannot wait, so neither is challenged.
//
// challenge_offset.go chooses, tells and holds the offset, challenge_moves.go grants and revokes the partition, and challenge_end.go has
// step 4.

const (
	// challengeDepth is how far the chosen offset lies below the commit. A sink passes by chance if it is exactly that far behind, which
	// would be common with a few records. With this many it is rare, and they are still less than the poll that any crash repeats.
	challengeDepth = 251
	// challengePatience is how long a challenge may go on in doubt. It is also the first pause before another.
	challengePatience = 30 * time.Second
	// fetchPatience is how long the weaker test waits for a fetch that can be attributed. It then passes, since no retry would do better.
	fetchPatience = 3 * time.Second
)

// challengePhase is the state of a [challenge].
//
//	clearing → asking → passed → ending → lifting
//	asking → clearing, after a rehearsal, and once if an eager owner may have kept its position
//	any → abandoned → lifting
type challengePhase uint8

const (
	clearing  challengePhase = iota // the owner has to lose its position first
	asking                          // it gets the partition back, and its first fetch is awaited
	passed                          // it gives the partition up for the lanes
	ending                          // the partition may be split, but its former owner may still be at the chosen offset
	abandoned                       // it has to lose its position at the chosen offset before anything else
	lifting                         // nobody gets the partition until the hold is gone, which a new leader would take for a running challenge
)

// challenge is the state of one partition, from its release for a split until that is made or called off.
type challenge struct {
	phase  challengePhase
	owner  *Member
	client image.Client  // the owner's at the beginning, for which the holds are
	since  time.Duration // when nothing was in doubt for the last time

	commit    int64
	chosen    int64  // the offset that OffsetFetch returns in place of commit; 0: it returns the real one
	heldFrom  uint64 // the sequence of the first lane table that has the holds; 0: none has yet
	rehearsal bool   // chosen is 0 only until the owner has been seen to fetch
	confirmed bool   // all daemons apply the holds
	asked     bool   // the owner has been answered by OffsetFetch
	cleared   bool   // the owner is known to have had no position at the grant

	// releasedAfter is the time of the owner's last assignment that had the partition; nil while it holds the partition.
	releasedAfter *time.Duration
	stragglers    []straggler // in the phase ending, which has no owner
}

// challenges is the planner's state of all of them.
type challenges struct {
	running map[layout.Key]*challenge
	told    map[layout.Key]int64 // the last chosen offset that OffsetFetch may have returned; [trust.Memory.Told] hands it on
	topics  []string             // those whose tables may have holds of a challenge
	doubts  int                  // attempts that have ended in doubt
	doubt   string               // the note of the last one
	retryAt time.Duration
}

// misled reports whether the owner may have its position at the chosen offset.
func (c *challenge) misled() bool { return c.asked && c.chosen > 0 }

// lostPosition reports whether the owner has given up the partition and its position. An eager member gives up everything when it rejoins,
// but may keep its position if the next assignment has the partition again.
func (c *challenge) lostPosition() bool {
	return c.releasedAfter != nil && (c.owner.Cooperative || c.owner.SyncedAt != *c.releasedAfter)
}

// inheritChallenges abandons the challenges of a former leader, which may have told their offsets.
func (pl *Planner) inheritChallenges() {
	pl.challenges.running = make(map[layout.Key]*challenge)
	pl.challenges.told = make(map[layout.Key]int64)
	for _, t := range pl.leader.Durable.LaneTrust(pl.group.Name).Told {
		pl.challenges.told[layout.NewKey(t.Topic, t.ID, t.Partition)] = t.Offset
	}
	for _, pi := range pl.group.Image.Ranges.Partitions {
		if h := pl.leader.Durable.LaneTable(pi.Topic).ChallengeOf(pl.group.Name, pi.Partition); h != nil && len(h.Clients) > 0 {
			pl.challenges.noteTopic(pi.Topic)
			pl.challenges.told[layout.KeyOf(pi)] = h.Offset
			c := &challenge{phase: abandoned, client: image.Client(h.Clients[0]), chosen: h.Offset, asked: true}
			if pi.Lanes != nil || !pl.group.Image.Ranges.PlainHolds(pi) { // workers may have their ranges already
				c.inheritEnding(pl)
			}
			if !plant.ChallengeForgotten {
				pl.challenges.running[layout.KeyOf(pi)] = c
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
		!pl.group.Image.Uncommitted(pi) && !pl.isProbing() && !pl.group.Image.IsPaused()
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
		switch pi, c := pl.partitionOf(key), running[key]; {
		case pi == nil:
			delete(running, key)
		case c.goesOn(pl, pi):
		case pi.Lanes != nil:
			delete(running, key)
		case pi.Owners.Len() == 0 && pl.leader.Durable.LaneTable(key.Topic).ChallengeOf(pl.group.Name, key.Partition) != nil:
			*c = challenge{phase: lifting}
		default:
			delete(running, key)
		}
	}
	for _, pi := range pl.group.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		if pi.Owners.Len() > 0 || running[key] != nil || !pl.needsChallenge(key) || pl.host.ReplanIsDue() {
			continue
		}
		if owner := pl.candidateOf(key); owner != nil {
			c := &challenge{phase: asking, owner: owner, client: owner.Client, since: pl.leader.Now, cleared: owner.Cooperative}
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

// goesOn takes a challenge further, and reports whether it still needs its holds.
func (c *challenge) goesOn(pl *Planner, pi *image.PartitionImage) bool {
	if c.phase != ending && (c.phase == lifting || pi.Lanes == nil && !c.step(pl, pi)) {
		return false
	}
	if c.phase != ending && (pi.Lanes != nil || c.mayEndEarly(pl, pi)) {
		c.beginEnding()
	}
	return c.phase != ending || c.stepEnding(pl, pi)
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
	lostPosition := c.lostPosition()
	if c.owner.Client != c.client || !pl.mayChallenge(key) || pl.candidateOf(key) == nil || !slices.Contains(pl.copartitions[key].topicSet.members, c.owner) {
		c.phase = abandoned
	}
	if !holds && pi.Owners.Len() > 0 { // a grant to a worker was on its way when the challenge began
		return false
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

// judge takes the owner's answer, if there is one.
func (c *challenge) judge(pl *Planner, pi *image.PartitionImage, holds bool) {
	key, now := layout.KeyOf(pi), pl.leader.Now
	answer, offset := pl.group.Observed.AnswerOf(pi, c.chosen)
	if answer == observe.AtChosen && !c.misled() { // the owner cannot know that offset yet
		answer = observe.Unclear
	}
	if answer == observe.Unanswered && c.rehearsal && pi.Frontier.LowWatermark().Offset > c.commit { // it reads unseen
		answer = observe.Unclear
	}
	mayBeginAtCommit := !c.rehearsal && (pl.mode == lane.NoMerge || c.chosen == 0 && c.asked)
	switch {
	case !holds && !c.confirmed:
		if now >= c.since+challengePatience {
			c.giveUp(pl, key, "not all daemons have confirmed that they withhold its records")
		}
	case holds && !c.cleared && answer < observe.AtChosen && pl.group.Observed.KeptPosition(pi): // it fetches only after its kept records
		c.phase = clearing
	case !holds, answer == observe.Unanswered && !pl.holdsUpSibling(key):
		c.since = now // the owner is paused, or loads its state, so waiting costs it nothing
	case answer == observe.Unanswered:
		c.stopWaiting(pl, key)
	case c.rehearsal && (answer == observe.AtCommit || answer == observe.Unclear && pl.group.Observed.HasFetched(c.client.ID)):
		c.phase, c.heldFrom = clearing, 0
	case answer == observe.AtChosen:
		c.phase = passed
		pl.watchdog.memory.SetResumed(pl.watchdog.memory.KeptFor(lane.CauseFirstFetch) == nil)
		pl.watchdog.storeMemory()
	case answer == observe.AtCommit && mayBeginAtCommit,
		answer == observe.Unclear && mayBeginAtCommit && c.chosen == 0 && now >= c.since+fetchPatience:
		c.phase = passed
	case c.chosen > 0 && (pl.host.Log(key).Start > c.chosen || pi.Frontier.LowWatermark().Offset <= c.chosen):
		c.giveUp(pl, key, "the log has lost the offset that its member was to fetch")
	case answer == observe.Unclear:
		if now >= c.since+challengePatience {
			c.giveUp(pl, key, "no fetch can be attributed to "+clientText(c.owner)+"; give all its requests a client.id of its own, and if its "+
				"connections come from several addresses, set --group.lanes.scope client-id")
		}
	case !c.cleared:
		c.phase = clearing
	default:
		c.phase = abandoned
		pl.refuse(lane.Withheld, c.evidence(key, offset))
	}
}

// holdsUpSibling reports whether a partition that is co-partitioned with a challenged one waits for nothing else.
func (pl *Planner) holdsUpSibling(key layout.Key) bool {
	return slices.ContainsFunc(pl.copartitions[key].keys, func(sibling layout.Key) bool {
		pi := pl.partitionOf(sibling)
		return pi != nil && !pl.awaitsPass(sibling) && (pi.Owners.Len() == 0 || pl.IsChallenged(sibling))
	})
}

// stopWaiting soon ends the challenge of a partition that the owner has paused, so that its siblings go on. They get a moment's grace,
// because a sink may have stored an offset of only one.
func (c *challenge) stopWaiting(pl *Planner, key layout.Key) {
	patience := challengePatience // the owner may still load its state
	if c.asked {
		patience = fetchPatience
	}
	switch {
	case pl.leader.Now < c.since+patience:
	case pl.watchdog.memory.Resumed:
		c.phase = passed
	default:
		c.giveUp(pl, key, clientText(c.owner)+" does not fetch it")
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

// postponesChallenge reports whether a partition stays whole because its challenge has to wait, and notes why.
func (pl *Planner) postponesChallenge(key layout.Key) bool {
	switch {
	case !pl.needsChallenge(key):
		return false
	case !pl.leader.Config.Reached(version.V2): // an older daemon would misread the hold, and has no fence
		pl.note("the first split waits until all daemons of the cluster have started with a release after v0.5.0")
		pl.replanBy(pl.leader.Now + layout.LookupInterval)
	case pl.leader.Now < pl.challenges.retryAt:
		pl.note(pl.challenges.doubt)
		pl.replanBy(pl.challenges.retryAt)
	default:
		return false
	}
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
