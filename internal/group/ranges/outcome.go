package ranges

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
)

// propose proposes the composed record to Raft.
func (g *Group) propose(c *composer) {
	fl := c.fl
	fl.changesMembers = len(c.r.Members)+len(c.r.Removed) > 0
	fl.gaveUp, fl.lost = c.gaveUp, c.lost
	g.converting = fl.begin
	g.ProposeAlone(c.r, &kind.Waiter{
		Committed: func(o image.Outcome) {
			g.converting = false
			g.committed(fl, o)
		},
		Failed: func(code image.Code) {
			g.converting = false
			g.failed(fl, code)
		},
		Abandoned: func(code image.Code) { g.refuseUpdate(fl, code) },
	})
}

// committed continues after a RangeUpdate is committed.
func (g *Group) committed(fl *update, o image.Outcome) {
	if o.Stale {
		g.stale(fl)
		return
	}
	if !g.active { // this record, or one in which all members left, has ended the range group
		g.answerLeaves(fl.leaves)
		for _, in := range fl.joins {
			g.Leader.Delayed--
			in.MemberID = in.id // the member that it has become joins the rebalance that begins
			g.Leader.Dispatch(g.original(in.Req, in.Join))
		}
		return
	}
	if fl.begin {
		g.Leader.Notice(event.Notice{Kind: event.RangeGroupBegun, Group: g.Name, Generation: g.Image.Ranges.Generation, Count: len(g.Image.Members)})
	}
	for _, in := range fl.joins {
		g.noticeReplaced(in)
	}
	for _, key := range fl.lowered {
		g.lowered(key)
	}
	if fl.changesMembers || g.imageSequence+1 != g.Image.Sequence {
		g.mirror()
	} else {
		g.imageSequence = g.Image.Sequence
		g.version++
		g.followMarks(false)
	}
	if clock := g.Image.Ranges.Epoch(); clock > g.clock {
		g.clock = clock
		g.since[clock] = g.Leader.Wall
	}
	for _, in := range fl.joins {
		g.noteListed(in)
		if mb := g.ByID[in.id]; mb != nil {
			g.lanes.NoteJoin(mb.shared(), func(key layout.Key) bool { return owns(mb.listedNumbers, key) })
		}
		g.answerJoined(in, fl.gaveUp[in.id])
	}
	g.answerLeaves(fl.leaves)
	for _, s := range fl.syncs {
		if s.mb.Sync == s.req && g.ByID[s.mb.ID] == s.mb {
			g.answerAssignment(s.mb)
		}
	}
	for _, id := range fl.lost {
		if mb := g.ByID[id]; mb != nil {
			g.demandRejoin(mb)
		}
	}
	if n := fl.counts; n != (changeCounts{}) {
		g.noticeChanges(n)
	}
}

// noticeChanges logs a record's range changes.
func (g *Group) noticeChanges(n changeCounts) {
	say := func(what event.NoticeKind, count int) {
		if count > 0 {
			g.Leader.Notice(event.Notice{Kind: what, Group: g.Name, Generation: g.Image.Ranges.Generation, Count: count})
		}
	}
	say(event.RangesGranted, n.granted)
	say(event.RangesDraining, n.drained)
	say(event.RangesReturned, n.returned)
	say(event.RangesStolen, n.stolen)
}

// noticeReplaced reports the static member whose place a join has taken; mirror fences it.
func (g *Group) noticeReplaced(in *joining) {
	if old := g.Static(in.InstanceID); old != nil && old.ID != in.id {
		g.Leader.Notice(event.Notice{Kind: event.MemberReplaced, Group: g.Name, Generation: in.generation, Member: in.id, Value: old.ID, Reason: "in place of " + old.ID})
	}
}

// stale requeues the requests of a stale record, to be decided again: an earlier record, reported as failed, was committed after all.
func (g *Group) stale(fl *update) {
	if fl.begin || !g.active {
		g.refuseUpdate(fl, image.CoordinatorNotAvailable)
		return
	}
	g.joins = append(fl.joins, g.joins...)
	g.leaves = append(fl.leaves, g.leaves...)
	g.timedOut = append(fl.timedOut, g.timedOut...)
	g.version++
}

// failed answers the requests of a failed proposal. The record may still be committed; its members are then found in the image.
func (g *Group) failed(fl *update, code image.Code) {
	g.refuseUpdate(fl, code)
	if !g.active {
		return
	}
	g.version++
	g.retryAt = g.Leader.Now + kind.RetryDelay
	for _, s := range fl.syncs {
		if s.mb.Sync == s.req {
			g.answerSync(s.mb, event.SyncResult{Code: code})
			g.revive(s.mb)
		}
	}
	// Expired members are still members: expire them again after kind.RetryDelay.
	for _, mb := range fl.timedOut {
		if g.ByID[mb.ID] == mb {
			mb.expelled = false
			g.Leader.Timers.Arm(&mb.Expiry, g.Leader.Now+kind.RetryDelay)
		}
	}
}

// refuseUpdate answers the joins and leaves of a record that was not committed.
func (g *Group) refuseUpdate(fl *update, code image.Code) {
	for _, in := range fl.joins {
		g.reissue(in)
		g.answerJoining(in, kind.RefusedJoin(code, in.MemberID))
	}
	for _, l := range fl.leaves {
		g.Leader.Delayed--
		g.reply(l.req, code, event.LeaveResult{Code: code})
	}
}

// reissue makes the issued id of a join valid again, if the join has used it and did not become a member.
func (g *Group) reissue(in *joining) {
	awake := g.Kind != nil
	if in.wasPending && awake && g.PendingMembers[in.id] == nil && (g.Image == nil || g.Image.MemberIndex(in.id) < 0) {
		g.AddPendingMember(in.id, in.SessionTimeout)
	}
}
