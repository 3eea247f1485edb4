package secure

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/position"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file keeps a rebalance that the daemon begins from skipping records. In a partition without a commit, a consumer has its position
// only in memory. If it loses the partition, the next owner applies auto.offset.reset. That also happens on Kafka, but lanes cause
// rebalances that Kafka would not have had.
//
// For example, a consumer with the policy latest began a quiet partition at offset 500, and has not committed it. The daemon now wants to
// split another partition, for which an eager consumer gives up all that it has. If records 500 to 509 arrived during that rebalance, the
// consumer would begin again at 510, and never see them. So the leader first stores the position 500, which OffsetFetch then gives to
// members in place of "no offset". Records may repeat, but none is skipped.
//
// Before a plain member is told to rejoin, or its sync takes partitions from it, securePositions takes these steps:
//
//  1. exposures lists the partitions that plain members hold with neither a commit nor a secured position. Package position computes the
//     earliest offset at which each owner can be, and may have a doubt about it.
//  2. secure decides each of them. A position without a doubt is stored. One with a doubt makes the revocation wait, usually for the first
//     commit. If the revocation cannot wait, the earliest possible offset is stored in spite of the doubt.
//  3. The result is a [clearance], from which [Keeper.MayRejoin] and [Keeper.MayDrain] answer. The group asks again later.
//
// The invariants are:
//
//   - Neither of them lets a member give up a partition while a secured position is still being replicated. A new leader would not have it.
//   - A secured position is never ahead of where the owner can have begun, unless Kafka has deleted the records below it.
//   - A doubt does not delay a rebalance that Kafka would have had too, such as one for a new member.
//   - A doubt does not delay an urgent revocation either (see revokesUrgently), except for factPatience while facts are missing.
//   - If an operator's --force gives up a position, a warning says so, once until the group is at rest again.
//
// This file stores no position during a hand-over between Kafka and the daemon, whose driver owns the positions then.

// factPatience is how long a revocation that cannot wait for a commit still waits for the bounds of a log, or for the start of its owner.
// It is also how long any revocation waits before a warning is logged.
const factPatience = 5 * time.Second

// Keeper secures the positions of one range group on the Raft leader.
type Keeper struct {
	group  *kind.Group
	leader *kind.LeaderState
	lanes  *kind.LaneState
	host   Host

	// owed says that Kafka would be rebalancing too: members, subscriptions or topics have changed, and the group has not come to rest
	// since. changedAt is the time of the last such change.
	owed      bool
	changedAt time.Duration
	inherited bool // this leader has loaded it as a range group, and has not seen it at rest

	reason   string // why revocations wait; empty: they do not
	since    time.Duration
	reported bool
	waived   bool // a position was given up, and that was reported, since the group was last at rest
}

// NewKeeper returns the state of a group that is at rest.
func NewKeeper(group *kind.Group, host Host) Keeper {
	return Keeper{group: group, leader: group.Leader, lanes: group.LaneState, host: host}
}

// Inherit notes that a former leader may have begun a rebalance.
func (k *Keeper) Inherit() { k.inherited = true }

// NoteRebalance takes a change for which Kafka would rebalance.
func (k *Keeper) NoteRebalance(now time.Duration) { k.owed, k.changedAt = true, now }

// outwaited reports whether revocations have waited for factPatience, or a position has been given up already.
func (k *Keeper) outwaited(now time.Duration) bool {
	return k.waived || k.reason != "" && now >= k.since+factPatience
}

// Excuses reports whether Kafka would make an eager member give up its partitions now: the group has just changed, and the member has not
// synced since. mb may be nil.
func (k *Keeper) Excuses(mb *lanes.Member, now time.Duration) bool {
	return mb != nil && !mb.Cooperative && mb.SyncedAt <= k.changedAt && k.justChanged(now)
}

func (k *Keeper) justChanged(now time.Duration) bool {
	return k.changedAt > 0 && now < k.changedAt+lanes.PromptWithin
}

// clearance is the result of securePositions.
type clearance uint8

const (
	cleared clearance = iota
	inDoubt           // a position is in doubt, so the revocations that can wait do so
	storing           // a position is being replicated, or a missing fact is expected soon, so all revocations wait
)

// exposure is a partition that plain members read without a commit or a secured position.
type exposure struct {
	image.Position
	owner  *lanes.Member // nil: the partition is split
	atRisk bool          // its owner gives the partition up in its next rebalance
	quiet  bool          // the log has no record from the owner's start on
	doubt  position.Doubt
}

// MayRejoin reports whether a member that is due to rejoin may be told so now.
func (k *Keeper) MayRejoin(mb *lanes.Member) bool {
	if !mb.Plain || mb.RejoinDemanded {
		return true
	}
	switch c := k.securePositions(); {
	case c == cleared, !mb.Holds, mb.Cooperative && !mb.MustRevoke:
		// Either no position is in the way, or this member gives up nothing when it rejoins.
		return true
	case c == inDoubt:
		return k.Excuses(mb, k.leader.Now) || k.cannotWait(mb)
	}
	return false
}

// MayDrain reports whether the sync of a member may take partitions from it.
func (k *Keeper) MayDrain(mb *lanes.Member) bool {
	if !mb.Plain {
		return true
	}
	c := k.securePositions()
	return c == cleared || c == inDoubt && k.cannotWait(mb)
}

// SecuresAll secures positions before the group is converted, after which any partition may move. It reports whether the conversion may
// begin. It need not wait for the record of the positions, since that is applied before the record of the conversion.
func (k *Keeper) SecuresAll() bool {
	k.securePositions()
	return k.owed || len(k.exposures()) == 0
}

// Revokes reports whether a revocation from plain members is due or under way.
func (k *Keeper) Revokes() bool {
	return k.host.Adopted() != k.host.Target() || k.host.Lanes().MergesAny() || slices.ContainsFunc(k.host.Members(), rebalances)
}

// rebalances reports whether a plain member is due to rejoin, or has yet to complete that.
func rebalances(mb *lanes.Member) bool {
	return mb.Plain && (mb.IsDue() || mb.RejoinDemanded || mb.Joined || mb.AwaitsResponse())
}

// AnticipateRevocations secures positions ahead of the members' heartbeats. It also covers a member that rejoins unasked, as some do
// when they are shown more lanes.
func (k *Keeper) AnticipateRevocations() {
	if k.Revokes() {
		k.securePositions()
		return
	}
	k.owed, k.inherited = false, false
	k.waived = false
	k.noteDoubt(k.WhyNotLevelled())
}

// securePositions stores the positions that revocations could lose, and reports whether they may begin.
func (k *Keeper) securePositions() clearance {
	result, reason := cleared, ""
	if exposed := k.exposures(); len(exposed) > 0 {
		result, reason = k.secure(exposed)
	}
	k.noteDoubt(reason)
	if !k.group.PositionsStored() && k.group.Positions().AnySecured() {
		return storing
	}
	return result
}

// secure proposes the positions that are certain, and those in doubt whose revocation cannot wait. If revocations have to wait, reason
// tells operators why.
func (k *Keeper) secure(exposed []exposure) (result clearance, reason string) {
	commits := layout.HasAnyCommit(k.group)
	urgent := k.revokesUrgently()
	likeKafka, mayWait := !urgent && k.rebalancesLikeKafka(), !urgent && !k.mergesOrParks()
	waived := !urgent && k.waivesDoubts()
	var secured []image.Position
	for _, e := range exposed {
		rejoins := e.owner != nil && e.owner.Joining > 0
		// lost says that Kafka would lose this position too, in the rebalance that it would have now.
		lost := !urgent && (k.Excuses(e.owner, k.leader.Now) || k.owed && !e.quiet && (e.owner == nil || e.owner.Cooperative))
		switch {
		case lost && (e.doubt != "" || !commits):
			// Doing better than Kafka could harm here: the position may be wrong, or a group that never commits would replay records.
		case !urgent && !commits && k.beginsAnew(&e):
			// The owner is about to apply its reset policy, as it would on Kafka.
		case e.doubt == "":
			secured = append(secured, e.Position)
		case likeKafka || !e.atRisk || rejoins && !urgent:
			// The position is in doubt, but waiting is wrong or useless: Kafka would rebalance too, the owner keeps the partition, or the
			// owner is rejoining already.
		case waived && (e.doubt == position.LongReplay || e.doubt == position.UnknownStart && k.outwaited(k.leader.Now)):
			k.reportUnsecured(&e)
		case mayWait && !k.cannotWait(e.owner):
			// No record stays unread meanwhile, so the revocation waits until the doubt ends.
			result, reason = max(result, inDoubt), e.doubt.Reason(e.Topic, e.Partition)
		case e.lacksFacts() && !rejoins && (k.reason == "" || k.leader.Now < k.since+factPatience):
			// The revocation cannot wait for a commit, but the next lookup may end the doubt.
			result, reason = storing, e.doubt.Reason(e.Topic, e.Partition)
		default:
			secured = append(secured, e.Position)
		}
	}
	switch {
	case len(secured) == 0:
	case k.group.KeepsPositions():
		next := k.group.Positions().Clone()
		for _, p := range secured {
			next.Put(p)
		}
		k.group.StorePositions(next)
	case !likeKafka && mayWait && slices.ContainsFunc(exposed, func(e exposure) bool { return e.atRisk }):
		result, reason = inDoubt, "waits for the end of the hand-over, since a partition has no commit"
	}
	return result, reason
}

// beginsAnew reports whether an eager owner has just come out of a rebalance that Kafka would have had too, has yet to ask for its offset,
// and is not about to lose the partition. The start that the leader knows is then that of an earlier grant, so securing it would set the
// owner back.
func (k *Keeper) beginsAnew(e *exposure) bool {
	if e.owner == nil || e.owner.Cooperative || rebalances(e.owner) || !k.owed && !k.justChanged(k.leader.Now) {
		return false
	}
	s := k.group.Observed.StartOf(e.Topic, e.ID, e.Partition)
	return s.Unasked || s.Regained
}

// waivesDoubts reports whether an operator has switched lanes on or off by force. The revocation then neither waits for a commit that may
// never come, nor stores an old position from which the history of the topic would be delivered again. Force has no such effect while keys
// are parked.
func (k *Keeper) waivesDoubts() bool {
	switch {
	case k.group.Image.HasParks():
		return false
	case k.lanes.Mode(k.group.Name).Enabled():
		return k.lanes.Options(k.group.Name).Force
	}
	return k.leader.Durable.LaneSwitch(k.group.Name).ForcedOff() && k.mergesOrParks()
}

// WhyNotLevelled returns why the lanes of a group cannot be merged yet, although they were switched off without force; "" if they can. With
// a position in doubt, the merge would either skip records or deliver old ones. The members go on in their lanes meanwhile, without holds.
func (k *Keeper) WhyNotLevelled() string {
	if !k.host.Lanes().Levelling() || !k.group.Image.IsRange() || !layout.HasSplit(k.group.Image) || k.revokesUrgently() {
		return ""
	}
	for _, e := range k.exposures() {
		// An unknown client library repeats one record at most, which is no reason to keep the lanes.
		if e.atRisk && e.doubt != "" && e.doubt != position.UnknownLibrary {
			return e.doubt.Reason(e.Topic, e.Partition)
		}
	}
	return ""
}

func (k *Keeper) reportUnsecured(e *exposure) {
	if k.waived {
		return
	}
	k.waived = true
	k.leader.Notice(event.Notice{
		Kind: event.LanesWarning, Group: k.group.Name, Generation: k.group.Generation, Subject: event.AboutPartition(e.Topic, e.Partition),
		Reason: layout.NewKey(e.Topic, e.ID, e.Partition).String() + " has no commit, and starts by auto.offset.reset in this rebalance: " + string(e.doubt),
	})
}

func (e *exposure) lacksFacts() bool {
	return e.doubt == position.UnknownLog || e.doubt == position.UnknownStart
}

// WhyUnsecured returns why a revocation that is not due yet should not be begun; "" if it may.
func (k *Keeper) WhyUnsecured() string {
	for _, e := range k.exposures() {
		if e.atRisk && e.doubt != "" {
			return e.doubt.Reason(e.Topic, e.Partition)
		}
	}
	return ""
}

func (k *Keeper) noteDoubt(reason string) {
	if k.reason == "" {
		k.since, k.reported = k.leader.Now, false
	}
	k.reason = reason
	if reason != "" && !k.reported && k.leader.Now >= k.since+factPatience {
		k.reported = true
		k.leader.Notice(event.Notice{Kind: event.LanesWithheld, Group: k.group.Name, Generation: k.group.Generation, Reason: k.DoubtNote(reason)})
	}
}

// DoubtNotes returns the note of the revocations that wait now, if any do.
func (k *Keeper) DoubtNotes() []string {
	if k.reason == "" {
		return nil
	}
	return []string{k.DoubtNote(k.reason)}
}

// DoubtNote turns a reason into a note for operators.
func (k *Keeper) DoubtNote(reason string) string {
	subject, command := "the new assignment ", "enable"
	if k.lanes.Levels(k.group.Name) {
		subject, command = "the merge ", "disable"
	}
	return subject + reason + "; restart the members, or end a wait for an unknown or old start with lanes " + command +
		" --force, after which auto.offset.reset=latest can skip records of that partition"
}

// revokesUrgently reports whether the group returns to Kafka, is paused, falls back to whole partitions, is probed for a stuck key, or takes
// a parked key from its member.
func (k *Keeper) revokesUrgently() bool {
	return layout.ReturnsToKafka(k.group) || k.group.Image.IsPaused() || k.host.Lanes().RevokesUrgently() ||
		k.group.Image.HasParks() && slices.ContainsFunc(k.group.Image.Parked(), func(s image.ParkedSlot) bool { return s.Revoking })
}

// mergesOrParks reports whether records wait for the next revocation: behind the holds of a merge, at a parked key, or in the hidden
// partitions of a topic that has grown.
func (k *Keeper) mergesOrParks() bool {
	return k.group.Image.HasParks() || k.host.Lanes().MergesAny() || k.host.MustReleaseLanes()
}

// cannotWait reports whether records stay unread until a member rejoins. nil stands for any member.
func (k *Keeper) cannotWait(mb *lanes.Member) bool {
	if mb == nil {
		return slices.ContainsFunc(k.host.Members(), func(mb *lanes.Member) bool { return mb.Plain && k.cannotWait(mb) })
	}
	if mb.MissesLanes() || mb.HasReturning || mb.Owes || mb.MustRevoke && mb.WhyNoLanes() != "" || mb.IsDue() && k.host.Lanes().Challenges(mb) {
		return true
	}
	for i := 0; mb.CanAcquire && i < len(k.host.Target().Parts); i++ {
		key := k.host.Target().Parts[i]
		pi := k.group.Image.Ranges.Partition(key.Topic, key.ID, key.Partition)
		if pi != nil && slices.ContainsFunc(k.host.Target().Pieces[i], func(p assignment.Piece) bool { return k.host.Owner(p.Worker) == mb && pi.FreeIn(p.Range) }) {
			return true
		}
	}
	return false
}

// rebalancesLikeKafka reports whether Kafka would move partitions too. A new Raft leader has not seen the join that began a rebalance. It
// infers one from a member that holds nothing, and is to get a whole partition.
func (k *Keeper) rebalancesLikeKafka() bool {
	return k.owed || k.inherited && slices.ContainsFunc(k.host.Target().Pieces, func(pieces []assignment.Piece) bool {
		mb := k.host.WholeFor(pieces)
		return mb != nil && !mb.Holds && !mb.CanAcquire && !mb.Joined && !mb.AwaitsResponse()
	})
}

// exposures lists the positions that a revocation could lose, as they would be secured.
func (k *Keeper) exposures() (all []exposure) {
	if !k.leader.Config.Lanes.Inspects || k.host.Target() == nil || !slices.ContainsFunc(k.group.Image.Ranges.Partitions, k.isExposed) {
		return nil
	}
	committed, mayResumeAfter := make(map[string]bool), k.group.Observed.MayResumeAfter()
	for _, pi := range k.group.Image.Ranges.Partitions {
		if at, ok := k.group.Image.Committed(pi.Topic, pi.ID, pi.Partition); ok {
			committed[pi.Topic] = true
			// A client that commits its last processed record never commits the log end, where there is no record. So such a commit shows
			// that the members resume at their committed offset, and not after it.
			mayResumeAfter = mayResumeAfter && (at.Offset == 0 || at.Offset != k.host.Log(layout.KeyOf(pi)).End)
		}
	}
	for _, pi := range k.group.Image.Ranges.Partitions {
		if !k.isExposed(pi) {
			continue
		}
		e, l := k.exposureOf(pi), k.host.Log(layout.KeyOf(pi))
		if e.Start < 0 && k.group.Observed.StartOf(pi.Topic, pi.ID, pi.Partition).Unasked {
			// The owner has not begun, so it has no position to lose.
			continue
		}
		if l.Start < 0 || l.End < l.Start {
			k.host.WantLookup(layout.KeyOf(pi))
		}
		evidence := position.Evidence{
			Start: e.Start, Exact: e.Exact, Age: time.Duration(k.leader.Wall-e.Since) * time.Millisecond,
			FromStart: e.FromStart, MayResumeAfter: mayResumeAfter, TopicCommitted: committed[pi.Topic], LogStart: l.Start, LogEnd: l.End,
		}
		e.Resume, e.doubt = evidence.Earliest()
		e.Start = max(e.Start, e.Resume)
		e.Exact = e.Exact || e.doubt == ""
		e.quiet = e.Start >= l.End
		all = append(all, e)
	}
	return all
}

func (k *Keeper) isExposed(pi *image.PartitionImage) bool {
	return k.group.Image.Uncommitted(pi) && !k.group.Positions().Find(pi.Topic, pi.ID, pi.Partition).Secured() && k.group.Image.Ranges.PlainHolds(pi) && !layout.Outdated(k.group, pi)
}

func (k *Keeper) exposureOf(pi *image.PartitionImage) exposure {
	if pi.Lanes != nil {
		// A partition without a commit is split only while it has no record for the group. So its lanes began where it was split.
		return exposure{
			atRisk: true,
			Topic:  pi.Topic, ID: pi.ID, Partition: pi.Partition, Start: pi.Frontier.LowWatermark().Offset, Exact: true, Since: pi.LowSince,
			FromStart: k.group.BeginsAtStart(pi.Topic, pi.ID, pi.Partition),
		}
	}
	owner := k.host.Owner(pi.SoleOwner(keyrange.Whole()).Worker)
	return exposure{
		Position: k.group.PositionOf(pi.Topic, pi.ID, pi.Partition), owner: owner,
		atRisk: owner == nil || !owner.Cooperative || k.host.WholeFor(k.host.Target().Of(layout.KeyOf(pi))) != owner,
	}
}
