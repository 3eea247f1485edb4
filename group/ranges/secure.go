package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/guard"
	"github.com/coordinatord/coordinatord/internal/position"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A plain member loses partitions in two ways: it is told to rejoin, or its sync drains them. Both ask securePositions first, so the rule of
// package position holds for every feature. Rebalances that Kafka would have had too never wait.

// factPatience is how long missing facts may be on their way. Then an urgent revocation goes on without them, and another is reported.
const factPatience = 5 * time.Second

// securing is the leader's state of that rule.
type securing struct {
	// owed says that members, subscriptions or topics have changed, last at changedAt, and that the group has not come to rest since.
	owed      bool
	changedAt time.Duration
	inherited bool // this leader has loaded it as a range group, and has not seen it at rest

	reason   string // why revocations wait; empty: they do not
	since    time.Duration
	reported bool
	waived   bool // a position was given up, and that was reported, since the group was last at rest
}

// noteRebalance takes a change for which Kafka would rebalance.
func (s *securing) noteRebalance(now time.Duration) { s.owed, s.changedAt = true, now }

// outwaited reports whether missing facts have had their time.
func (s *securing) outwaited(now time.Duration) bool {
	return s.waived || s.reason != "" && now >= s.since+factPatience
}

// excuses reports whether Kafka would make an eager member give up its partitions now. mb may be nil.
func (s *securing) excuses(mb *member, now time.Duration) bool {
	return mb != nil && !mb.cooperative && s.changedAt > 0 && mb.syncedAt <= s.changedAt && now < s.changedAt+promptWithin
}

// clearance is the result of securePositions.
type clearance uint8

const (
	cleared clearance = iota
	inDoubt           // only members that would otherwise leave records unread may rejoin
	storing           // a record or a fact is about to come
)

// exposure is a partition that plain members read without a commit or a secured position.
type exposure struct {
	image.Position
	owner  *member // nil: it is split
	atRisk bool    // its owner loses it when it rejoins
	quiet  bool    // no record has followed its start
	doubt  position.Doubt
}

// mayRejoin reports whether a member that is due to rejoin may be told so now.
func (g *Group) mayRejoin(mb *member) bool {
	if !mb.plain || mb.rejoinDemanded {
		return true
	}
	switch c := g.securePositions(); {
	case c == cleared, !mb.holds, mb.cooperative && !mb.mustRevoke:
		return true
	case c == inDoubt:
		return g.securing.excuses(mb, g.Now) || g.cannotWait(mb)
	}
	return false
}

// mayDrain reports whether the sync of a member may take partitions from it.
func (g *Group) mayDrain(mb *member) bool {
	if !mb.plain {
		return true
	}
	c := g.securePositions()
	return c == cleared || c == inDoubt && g.cannotWait(mb)
}

// securesAll is securePositions for a conversion, after which any partition may move. Records apply in order, so it awaits none.
func (g *Group) securesAll() bool {
	g.securePositions()
	return g.securing.owed || len(g.exposures()) == 0
}

// Revokes reports whether a revocation from plain members is due or under way.
func (g *Group) Revokes() bool {
	return g.adopted != g.target || g.lanes != nil && len(g.lanes.merges) > 0 || slices.ContainsFunc(g.Members, func(mb *member) bool {
		return mb.plain && (mb.isDue() || mb.rejoinDemanded || mb.joined || mb.parked())
	})
}

func (mb *member) isDue() bool {
	return mb.mustRevoke || mb.canAcquire || mb.hasReturning || mb.owes || mb.reminder.due
}

// anticipateRevocations secures positions ahead of the members' heartbeats. It also covers a member that rejoins unasked, as some do
// when they are shown more lanes.
func (g *Group) anticipateRevocations() {
	if g.Revokes() {
		g.securePositions()
		return
	}
	g.securing.owed, g.securing.inherited = false, false
	g.securing.waived = false
	g.noteDoubt(g.whyNotLevelled())
}

// securePositions stores the positions that revocations could lose, and reports whether they may begin.
func (g *Group) securePositions() clearance {
	result, reason := cleared, ""
	if exposed := g.exposures(); len(exposed) > 0 {
		result, reason = g.secure(exposed)
	}
	g.noteDoubt(reason)
	if !g.PositionsStored() && g.Positions().AnySecured() {
		return storing
	}
	return result
}

// secure proposes the positions that are certain, and those in doubt whose revocation cannot wait.
func (g *Group) secure(exposed []exposure) (result clearance, reason string) {
	s, commits := &g.securing, layout.HasAnyCommit(g.Group)
	urgent := g.revokesUrgently()
	likeKafka, mayWait := !urgent && g.rebalancesLikeKafka(), !urgent && !g.mergesOrParks()
	waived := !urgent && g.waivesDoubts()
	var secured []image.Position
	for _, e := range exposed {
		rejoins := e.owner != nil && e.owner.joining > 0
		// Kafka would lose the position too. A group that never commits would replay records from it.
		lost := !urgent && (s.excuses(e.owner, g.Now) || s.owed && !e.quiet && (e.owner == nil || e.owner.cooperative))
		switch {
		case lost && (e.doubt != "" || !commits):
		case e.doubt == "":
			secured = append(secured, e.Position)
		case likeKafka || !e.atRisk || rejoins && !urgent:
		case waived && (e.doubt == position.LongReplay || e.doubt == position.UnknownStart && s.outwaited(g.Now)):
			g.reportUnsecured(&e)
		case mayWait && !g.cannotWait(e.owner):
			result, reason = max(result, inDoubt), e.doubt.Reason(e.Topic, e.Partition)
		case e.lacksFacts() && !rejoins && (s.reason == "" || g.Now < s.since+factPatience):
			result, reason = storing, e.doubt.Reason(e.Topic, e.Partition)
		default:
			secured = append(secured, e.Position)
		}
	}
	switch {
	case len(secured) == 0:
	case g.KeepsPositions():
		next := g.Positions().Clone()
		for _, p := range secured {
			next.Put(p)
		}
		g.StorePositions(next)
	case !likeKafka && mayWait && slices.ContainsFunc(exposed, func(e exposure) bool { return e.atRisk }):
		result, reason = inDoubt, "waits until all daemons are upgraded, since a partition has no commit"
	}
	return result, reason
}

// waivesDoubts reports whether an operator has switched lanes on or off by force. That neither waits for a commit that may never come,
// nor delivers the history of a topic.
func (g *Group) waivesDoubts() bool {
	switch {
	case g.Image.HasParks():
		return false
	case g.LaneMode(g.Name).Enabled():
		return g.LaneOptions(g.Name).Force
	}
	s := g.Durable.LaneSwitch(g.Name)
	return s.Mode == lane.Off && !s.Level && g.mergesOrParks()
}

// whyNotLevelled returns why a group whose lanes were switched off without force goes on in them, unheld; "" if it does not. The merge
// would either skip records or deliver old ones.
func (g *Group) whyNotLevelled() string {
	if g.lanes == nil || !g.lanes.levels || !g.Image.IsRange() || !layout.HasSplit(g.Image) || g.revokesUrgently() {
		return ""
	}
	for _, e := range g.exposures() {
		if e.atRisk && e.doubt != "" && e.doubt != position.UnknownLibrary { // that one costs a single repeat
			return e.doubt.Reason(e.Topic, e.Partition)
		}
	}
	return ""
}

func (g *Group) reportUnsecured(e *exposure) {
	if g.securing.waived {
		return
	}
	g.securing.waived = true
	g.Notice(event.Notice{
		Kind: event.LanesWarning, Group: g.Name, Generation: g.Generation, Subject: event.AboutPartition(e.Topic, e.Partition),
		Reason: layout.NewKey(e.Topic, e.ID, e.Partition).String() + " has no commit, and starts by auto.offset.reset in this rebalance: " + string(e.doubt),
	})
}

func (e *exposure) lacksFacts() bool {
	return e.doubt == position.UnknownLog || e.doubt == position.UnknownStart
}

// whyUnsecured returns why a revocation that is not due yet should not be begun; "" if it may.
func (g *Group) whyUnsecured() string {
	for _, e := range g.exposures() {
		if e.atRisk && e.doubt != "" {
			return e.doubt.Reason(e.Topic, e.Partition)
		}
	}
	return ""
}

func (g *Group) noteDoubt(reason string) {
	s := &g.securing
	if s.reason == "" {
		s.since, s.reported = g.Now, false
	}
	s.reason = reason
	if reason != "" && !s.reported && g.Now >= s.since+factPatience {
		s.reported = true
		g.Notice(event.Notice{Kind: event.LanesWithheld, Group: g.Name, Generation: g.Generation, Reason: g.doubtNote(reason)})
	}
}

func (g *Group) doubtNotes() []string {
	if g.securing.reason == "" {
		return nil
	}
	return []string{g.doubtNote(g.securing.reason)}
}

func (g *Group) doubtNote(reason string) string {
	subject, command := "the new assignment ", "enable"
	if g.Levels(g.Name) {
		subject, command = "the merge ", "disable"
	}
	return subject + reason + "; restart the members, or end a wait for an unknown or old start with lanes " + command +
		" --force, after which auto.offset.reset=latest can skip records of that partition"
}

// revokesUrgently reports whether the group returns, falls back, is probed, or takes a parked key from its member.
func (g *Group) revokesUrgently() bool {
	return layout.ReturnsToKafka(g.Group) || g.lanes != nil && (g.lanes.guard.State == guard.FallingBack || len(g.lanes.probed) > 0) ||
		g.Image.HasParks() && slices.ContainsFunc(g.Image.Parked(), func(s image.ParkedSlot) bool { return s.Revoking })
}

// mergesOrParks reports whether records wait for the next revocation: behind the holds of a merge, at a parked key, or in the hidden
// partitions of a topic that has grown.
func (g *Group) mergesOrParks() bool {
	return g.Image.HasParks() || g.lanes != nil && (len(g.lanes.merges) > 0 ||
		slices.ContainsFunc(g.targetTopics, func(t knownTopic) bool {
			return g.Durable.LaneTable(t.name) != nil && g.Tables.Of(t.name).MustRelease(g.Name)
		}))
}

// cannotWait reports whether records stay unread until a member rejoins. nil stands for any member.
func (g *Group) cannotWait(mb *member) bool {
	if mb == nil {
		return slices.ContainsFunc(g.Members, func(mb *member) bool { return mb.plain && g.cannotWait(mb) })
	}
	if mb.reminder.due || mb.hasReturning || mb.owes || mb.mustRevoke && mb.noLanes != "" {
		return true
	}
	for i := 0; mb.canAcquire && i < len(g.target.Parts); i++ {
		pi := g.partitionOf(g.target.Parts[i])
		if pi != nil && slices.ContainsFunc(g.target.Pieces[i], func(p assignment.Piece) bool { return g.workers[p.Worker] == mb && pi.FreeIn(p.Range) }) {
			return true
		}
	}
	return false
}

// rebalancesLikeKafka reports whether Kafka would move partitions too. A new leader has not seen the cause, but sees an idle member
// that is to get a whole partition.
func (g *Group) rebalancesLikeKafka() bool {
	return g.securing.owed || g.securing.inherited && slices.ContainsFunc(g.target.Pieces, func(pieces []assignment.Piece) bool {
		mb := g.wholeFor(pieces)
		return mb != nil && !mb.holds && !mb.canAcquire && !mb.joined && !mb.parked()
	})
}

// exposures lists the positions that a revocation could lose, as they would be secured.
func (g *Group) exposures() (all []exposure) {
	if !g.Config.Lanes.Inspects || g.target == nil || !slices.ContainsFunc(g.Image.Ranges.Partitions, g.isExposed) {
		return nil
	}
	committed, mayResumeAfter := make(map[string]bool), g.Observed.MayResumeAfter()
	for _, pi := range g.Image.Ranges.Partitions {
		if at, ok := g.Image.Committed(pi.Topic, pi.ID, pi.Partition); ok {
			committed[pi.Topic] = true
			mayResumeAfter = mayResumeAfter && (at.Offset == 0 || at.Offset != g.logOf(layout.KeyOf(pi)).end) // no record has that offset
		}
	}
	for _, pi := range g.Image.Ranges.Partitions {
		if !g.isExposed(pi) {
			continue
		}
		e, l := g.exposureOf(pi), g.logOf(layout.KeyOf(pi))
		if e.Start < 0 && g.Observed.StartOf(pi.Topic, pi.ID, pi.Partition).Unasked {
			continue
		}
		if l.start < 0 || l.end < l.start {
			g.wantLookup(layout.KeyOf(pi))
		}
		evidence := position.Evidence{
			Start: e.Start, Exact: e.Exact, Age: time.Duration(g.Wall-e.Since) * time.Millisecond,
			FromStart: e.FromStart, MayResumeAfter: mayResumeAfter, TopicCommitted: committed[pi.Topic], LogStart: l.start, LogEnd: l.end,
		}
		e.Resume, e.doubt = evidence.Earliest()
		e.Start = max(e.Start, e.Resume)
		e.Exact = e.Exact || e.doubt == ""
		e.quiet = e.Start >= l.end
		all = append(all, e)
	}
	return all
}

func (g *Group) isExposed(pi *image.PartitionImage) bool {
	return g.Image.Uncommitted(pi) && g.Image.Ranges.PlainHolds(pi) && !layout.Outdated(g.Group, pi) && !g.Positions().Find(pi.Topic, pi.ID, pi.Partition).Secured()
}

func (g *Group) exposureOf(pi *image.PartitionImage) exposure {
	if pi.Lanes != nil { // it had no record for the group when it was split
		return exposure{atRisk: true, Position: image.Position{
			Topic: pi.Topic, ID: pi.ID, Partition: pi.Partition, Start: pi.Frontier.LowWatermark().Offset, Exact: true, Since: pi.LowSince,
			FromStart: g.BeginsAtStart(pi.Topic, pi.ID, pi.Partition),
		}}
	}
	owner := g.workers[pi.SoleOwner(keyrange.Whole()).Worker]
	return exposure{
		Position: g.PositionOf(pi.Topic, pi.ID, pi.Partition), owner: owner,
		atRisk: owner == nil || !owner.cooperative || g.wholeFor(g.target.Of(layout.KeyOf(pi))) != owner,
	}
}
