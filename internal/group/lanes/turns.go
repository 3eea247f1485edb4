package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// Some applications read at most as many partitions at once as their topics have, like Pekko's flatMapMerge. They begin a further one only
// when they lose one. Say that such a member holds lanes 100 and 101 of a topic with one partition, and reads only 100. Lane 101 would wait
// for ever, and a merge would repeat the records of lane 100. So the member's lanes take turns:
//
//  1. beginTurns finds a member that leaves a lane with a backlog unread while it fetches others. Those others then rest: they are taken
//     out of its assignment, and get no other owner. A lane is unread if it was never fetched, or only to fill a queue (isPrefetched).
//  2. continueTurn waits until the member has brought an unread lane to the log end of that moment, or to the hold of a levelling. That lane
//     rests too, which makes room for the next. When no unread lane is left, the member gets all of them back.
//  3. One turn that helps proves little, since any rebalance may end a pause. After the second, the group falls back: its lanes are levelled,
//     in further turns, and merged. If they must not be merged, the turns go on.
//
// The invariants are:
//
//   - A turn changes only the target. It moves no offset, so it skips nothing, and repeats no more than any rebalance.
//   - No lane rests for the sake of one that stands still. If the member begins no unread lane, it gets its lanes back, and is left alone for
//     [trust.LongPatience].
//   - A turn exists only in the leader's memory. A new leader gives the lanes back, and begins again.

// turns is the state of one member's turns.
type turns struct {
	running   *turn         // nil: the member is to hold all its lanes
	helped    int           // the turns in which it has begun an unread lane, since the last in which it has not
	notBefore time.Duration // the earliest time for the next turn
}

// turn is a time in which some lanes of a member rest.
type turn struct {
	resting []partitionRange
	unread  []unreadLane
	// prefetches says that the member fetches lanes that it does not read, so only a commit shows that it has begun one.
	prefetches bool
	helps      bool          // the member has fetched an unread lane
	movedAt    time.Duration // when an unread lane last advanced, or the member last held a resting one
}

// unreadLane is a lane for which others rest.
type unreadLane struct {
	partitionRange
	goal      int64 // the log end at the start of the turn
	reached   int64 // see [Watcher.reachedBy]
	committed bool  // it has moved in the turn
}

// stepTurns begins, follows and ends the turns of all members.
func (pl *Planner) stepTurns() {
	for _, mb := range pl.host.Members() {
		if mb.turns.running != nil {
			pl.continueTurn(mb)
		}
	}
	if !pl.isProbing() {
		pl.beginTurns()
	}
}

// eachHeldLane yields the lanes that plain members hold, and that have been looked up since their grants.
func (pl *Planner) eachHeldLane(yield func(heldLane) bool) {
	for _, pi := range pl.group.Image.Ranges.Partitions {
		w := pl.watcher.watchAt(layout.KeyOf(pi))
		if pi.Lanes == nil || w == nil {
			continue
		}
		for r := range layout.UnparkedCut(pi) {
			b, found := w.backlogs.find(r)
			mb := pl.host.Owner(pi.SoleOwner(r).Worker)
			if found && !pl.watcher.isOld(b) && mb != nil && mb.Plain && b.askedAt >= mb.SyncedAt && !yield(heldLane{RangeBacklog: &b.RangeBacklog, pi: pi, owner: mb}) {
				return
			}
		}
	}
}

// beginTurns begins a turn for each member that needs one.
func (pl *Planner) beginTurns() {
	var due []*Member
	for h := range pl.eachHeldLane {
		mb, patience := h.owner, trust.MinPatience
		if mb.turns.helped > 0 {
			patience = fetchPause
		}
		if mb.turns.running == nil && pl.leader.Now >= mb.turns.notBefore && !slices.Contains(due, mb) &&
			mb.unexcused(pl.unreadFor(h)) >= patience {
			due = append(due, mb)
		}
	}
	for _, mb := range due {
		pl.beginTurn(mb)
	}
}

// unreadFor returns how long a lane with a backlog has been left unread.
func (pl *Planner) unreadFor(h heldLane) time.Duration {
	if pl.isPrefetched(h) {
		return min(h.Reading.Idle, h.Age)
	}
	return pl.watchdog.unfetchedFor(h)
}

// isPrefetched reports whether a member has stopped fetching a lane with a backlog before it has committed any of its records. A pause for a
// retry of the first one looks the same, so it counts only if the member holds more lanes than Kafka could give it partitions.
func (pl *Planner) isPrefetched(h heldLane) bool {
	if !h.Pending || !h.Reading.Fetched || h.isFetched() || pl.watchdog.splitOf(h.pi).moved[h.Range] == h.pi.SoleOwner(h.Range).Lease {
		return false
	}
	room := 0
	for _, name := range h.owner.Topics {
		room += int(pl.leader.Durable.Topic(name).Partitions)
	}
	for _, pi := range pl.group.Image.Ranges.Partitions {
		for r := range pi.Cut() {
			room -= layout.OneIf(pl.host.Owner(pi.SoleOwner(r).Worker) == h.owner)
		}
	}
	return room < 0
}

// beginTurn lets the lanes rest that a member fetches. One that fetches none has another trouble, which the watchdog judges.
func (pl *Planner) beginTurn(mb *Member) {
	t := &turn{movedAt: pl.leader.Now}
	fetches := false
	for h := range pl.eachHeldLane {
		switch l := (partitionRange{layout.KeyOf(h.pi), h.Range}); {
		case h.owner != mb:
		case h.Pending && !h.Reading.Fetched, pl.isPrefetched(h):
			t.prefetches = t.prefetches || h.Reading.Fetched
			t.unread = append(t.unread, unreadLane{partitionRange: l, goal: pl.host.Log(l.key).End, reached: pl.watcher.reachedBy(l.key, l.slots)})
		default: // also an unread lane without a backlog, which could take the free place
			t.resting = append(t.resting, l)
			fetches = fetches || h.isFetched()
		}
	}
	if fetches {
		mb.turns.running = t
		pl.host.Replan()
	}
}

// continueTurn lets the unread lanes rest that have had their time, and ends the turn when no other is left or none is begun.
func (pl *Planner) continueTurn(mb *Member) {
	t, resting := mb.turns.running, len(mb.turns.running.resting)
	t.unread = slices.DeleteFunc(t.unread, func(u unreadLane) bool { return !pl.isTargetOf(mb, u.partitionRange) })
	if len(t.unread) == 0 || pl.isProbing() {
		pl.endTurn(mb)
		return
	}
	if slices.ContainsFunc(t.resting, func(l partitionRange) bool { return pl.holdsPiece(mb, l) }) {
		t.movedAt = pl.leader.Now
	}
	begun := false
	for i := range t.unread {
		u := &t.unread[i]
		begun = begun || pl.hasBegun(t, u)
		if reached := pl.watcher.reachedBy(u.key, u.slots); reached > u.reached {
			u.reached, t.movedAt = reached, pl.leader.Now
			u.committed = true
			begun = true // its commit may come before the news of its fetch
		}
	}
	if begun && !t.helps {
		t.helps = true
		pl.noteHelpfulTurn(mb, t.unread[0].key)
	}
	still := pl.watcher.servedSince(t.unread[0].key, t.movedAt)
	t.unread = slices.DeleteFunc(t.unread, func(u unreadLane) bool {
		done := pl.hasCaughtUp(&u) || pl.hasBegun(t, &u) && still >= trust.MinPatience
		if done {
			t.resting = append(t.resting, u.partitionRange)
		}
		return done
	})
	switch {
	case len(t.unread) == 0:
		pl.endTurn(mb)
	case len(t.resting) > resting:
		t.movedAt = pl.leader.Now
		pl.host.Replan()
	case !begun && still >= fetchPause:
		pl.endTurn(mb)
		mb.turns = turns{notBefore: pl.leader.Now + trust.LongPatience}
	}
}

func (pl *Planner) endTurn(mb *Member) {
	mb.turns.running = nil
	pl.host.Replan()
}

// isTargetOf reports whether a lane exists, and the target gives it to a member.
func (pl *Planner) isTargetOf(mb *Member, l partitionRange) bool {
	return pl.hasLanes(l.key) && pl.watcher.Watches(l.key) && hasPiece(pl.host.Target().Of(l.key), l.slots, mb.Workers[0].Number)
}

func (pl *Planner) hasBegun(t *turn, u *unreadLane) bool {
	if t.prefetches {
		return u.committed
	}
	return pl.watcher.watchOf(u.key).backlogs.of(u.slots).Reading.Fetched
}

// hasCaughtUp reports whether a lane has no uncommitted record below its goal, or below the hold of a levelling.
func (pl *Planner) hasCaughtUp(u *unreadLane) bool {
	goal := u.goal
	if m := pl.merger.merges[u.key]; m != nil && m.level != nil {
		if hold, held := m.holds[u.key]; held {
			goal = hold
		}
	}
	return u.reached >= goal || pl.watcher.watchOf(u.key).backlogs.of(u.slots).atEnd
}

// withhold takes pieces out of the target for a while: the resting lanes, the pledges, and the pieces that wait for a pledge. The pieces
// of their co-partitioned sets keep their owners.
func (pl *Planner) withhold(p *layout.Plan) {
	for _, mb := range pl.host.Members() {
		if pl.hasPledged(mb) || !pl.balances() || pl.isProbing() {
			mb.offer.pledge = nil
		}
		t := mb.turns.running
		if t != nil {
			pl.noteWait(clientText(mb) + " has left lanes unread; its other lanes have no owner until those have caught up")
		}
		for i := 0; (t != nil || mb.offer.pledge != nil) && i < len(p.Parts); i++ {
			for k, piece := range p.Pieces[i] {
				at := partitionRange{p.Parts[i], piece.Range}
				if piece.Worker == mb.Workers[0].Number && (t != nil && slices.Contains(t.resting, at) || pl.awaitsPledge(mb, at)) {
					p.Pieces[i] = slices.Clone(p.Pieces[i]) // joined partitions share theirs
					p.Pieces[i][k].Worker = 0
				}
			}
		}
	}
}

// noteHelpfulTurn counts a turn in which a member has begun an unread lane of a partition. From the second on, the group falls back, or is
// told why it does not.
func (pl *Planner) noteHelpfulTurn(mb *Member, key layout.Key) {
	mb.turns.helped++
	if mb.turns.helped < 2 || !pl.mode.Enabled() {
		return
	}
	wd := pl.watchdog
	evidence := clientText(mb) + " reads a further lane of topic " + key.Topic + " only when it loses another; "
	const fix = "; if the application bounds the partitions that it reads at once, raise the bound"
	if why := wd.whyNotLevelledBack(); why != "" {
		wd.keep(lane.Finding{Kind: lane.Warning, Cause: lane.CauseUnfetched, Text: evidence + "its lanes take turns, because " + why + fix})
		return
	}
	until := pl.leader.Wall + trust.FirstBackoff.Milliseconds()
	wd.memory.Keep(lane.Finding{
		Kind: lane.FellBack, Cause: lane.CauseUnfetched, Restraint: lane.KeepWhole,
		Text: evidence + "the group has whole partitions until " + layout.Moment(until) + fix,
	}, until)
	wd.storeMemory()
}

// whyNotLevelledBack returns why the lanes of a group that takes turns may not be levelled and merged; "" if they may.
func (wd *Watchdog) whyNotLevelledBack() string {
	if why := wd.whyNoFallBack(true); why != "" || wd.mode == lane.On {
		return why
	}
	return "the group merges only with --merge"
}

// whyLevelledBack returns the text of the finding for which some partitions are levelled and merged; "" if they are not. Either the
// group takes turns, or its lanes reorder what a producer has put into one partition.
func (wd *Watchdog) whyLevelledBack(keys ...layout.Key) string {
	i := slices.IndexFunc(wd.findings, func(f lane.Finding) bool {
		return f.Cause == lane.CauseUnfetched && f.Restraint == lane.KeepWhole ||
			f.Cause == lane.CausePartitioner && slices.ContainsFunc(keys, func(key layout.Key) bool { return key.Topic == f.Topic })
	})
	if i < 0 || wd.whyNotLevelledBack() != "" {
		return ""
	}
	return wd.findings[i].Text
}
