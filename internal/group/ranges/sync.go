package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Sync handles a SyncGroup of a member of a range group. The response lists all of the member's ranges, once its free target ranges
// are granted and its revoked ranges are marked as draining. It does not wait for any other member's release.
func (g *Group) Sync(s *event.Sync) {
	mb, code := g.checkSync(s)
	if code != image.None {
		g.NoticeFenced(code, s.Generation, s.MemberID, "sync")
		g.Leader.Reply(s.Req, event.SyncResult{Code: code})
		return
	}
	g.delaySync(mb, s.Req)
	g.Proceed()
}

// delaySync keeps a request until the next record has served its member.
func (g *Group) delaySync(mb *member, req event.ReqID) {
	g.Leader.Renew(&mb.Member)
	g.answerSync(mb, event.SyncResult{Code: image.NotCoordinator}) // supersedes the member's earlier SyncGroup
	mb.Sync = req
	g.Leader.Delayed++
	mb.syncAt = g.Leader.Now
}

// answerSync answers the delayed sync of a member, if there is one.
func (g *Group) answerSync(mb *member, result event.SyncResult) {
	if req := mb.Sync; req != 0 {
		mb.Sync = 0
		g.Leader.Delayed--
		g.reply(req, result.Code, result)
	}
}

func (g *Group) checkSync(s *event.Sync) (*member, image.Code) {
	mb, code := g.findMember(s.MemberID, s.InstanceID)
	switch {
	case code != image.None:
		return nil, code
	case mb.Joining > 0:
		return nil, image.RebalanceInProgress
	case s.Generation != mb.generation:
		return nil, image.IllegalGeneration
	case !mb.Joined && mb.OffersInstead(s.ProtocolName, mb.protocol):
		return nil, image.RebalanceInProgress
	case s.ProtocolType != nil && *s.ProtocolType != consumerproto.Type, s.ProtocolName != nil && *s.ProtocolName != mb.protocol:
		return nil, image.InconsistentGroupProtocol
	}
	return mb, image.None
}

// answerAssignment answers the delayed sync of a member with its ranges in the image.
func (g *Group) answerAssignment(mb *member) {
	mb.Joined = false
	mb.RejoinDemanded = false
	mb.gaveUp = nil
	mb.SyncedAt = g.Leader.Now
	g.acknowledgeForfeits(mb)
	g.Leader.Timers.Disarm(&mb.rebalanceEnd)
	g.Leader.Renew(&mb.Member)
	protocolType, protocol := consumerproto.Type, mb.protocol
	g.answerSync(mb, event.SyncResult{
		ProtocolType: &protocolType, ProtocolName: &protocol, Shared: g.numbered(g.assignmentFor(mb.ID)),
	})
}

// assignmentFor returns the assignment of a member, by real partitions.
func (g *Group) assignmentFor(id string) *image.RangeAssignment {
	return withoutRevoked(image.AssignmentOf(g.Image, id, g.stepShare(g.Image), g.Leader.Config.ReadCommitted))
}

// withoutRevoked takes the revoked partitions and lanes out of a plain member's assignment: it knows no draining.
func withoutRevoked(a *image.RangeAssignment) *image.RangeAssignment {
	if a == nil || a.Range {
		return a
	}
	for i := range a.Topics {
		t := &a.Topics[i]
		for j := range t.Partitions {
			t.Partitions[j].Ranges = slices.DeleteFunc(t.Partitions[j].Ranges, func(r image.AssignedRange) bool { return r.Draining })
		}
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p image.AssignedPartition) bool { return len(p.Ranges) == 0 })
	}
	a.Topics = slices.DeleteFunc(a.Topics, func(t image.AssignedTopic) bool { return len(t.Partitions) == 0 })
	return a
}

// stepShare is how many of the steps of a partition one member may use, so that all that share it fit into the bound.
func (g *Group) stepShare(im *image.Group) int {
	partitions := max(1, len(im.Ranges.Partitions))
	owners := min((len(im.Members)+partitions-1)/partitions+1, g.Leader.Config.MaxOwners, len(im.Members))
	parked := 0
	for _, pi := range im.Ranges.Partitions {
		parked = max(parked, len(pi.Parks))
	}
	return min(max(1, (g.Leader.Config.MaxSteps-parked)/max(1, owners)), 1<<16-1)
}

// syncState tracks the record's changes for a member that syncs.
type syncState struct {
	mb         *member
	renewLease bool // all its leases are renewed: another process has replaced the static member
	changed    bool
	leased     bool // it got a new lease
	takes      bool // it has to report a grant; see takeTimeout
	holds      bool
	pending    bool // one of its target partitions has no start offset yet
	awaitsLane bool // one of its target lanes cannot be granted yet
	stale      bool // it has to rejoin for such a lane
}

// wait returns for how long a response may be delayed that would be empty.
func (st *syncState) wait() time.Duration {
	switch {
	case st.awaitsLane && !st.stale:
		return st.mb.laneWait()
	case st.awaitsLane || st.pending:
		return syncTimeout
	}
	return 0
}

// laneWait covers a few polls of a lane's last owner. Clients give a SyncGroup 30 s or one of their timeouts, but a heartbeat of the
// consumer protocol only its interval.
func (mb *member) laneWait() time.Duration {
	if mb.Profile != nil {
		return syncTimeout
	}
	return max(syncTimeout, min(15*time.Second, mb.Session/3, mb.Rebalance/3))
}

// composeSyncs adds the changes for the members that sync to the record, and answers those that need none.
func (c *composer) composeSyncs() {
	states := c.syncStates()
	if len(states) == 0 {
		return
	}
	by := make(map[keyrange.Worker]*syncState, len(states))
	for _, st := range states {
		for _, w := range st.mb.Workers {
			by[w.Number] = st
		}
	}
	for _, pi := range c.im.Ranges.Partitions {
		if _, planned := c.g.target.Index[layout.KeyOf(pi)]; !planned {
			c.renewLeases(by, layout.KeyOf(pi), pi) // the partition's topic is not known now
		}
	}
	for i, key := range c.g.target.Parts {
		pi := c.im.Ranges.Partition(key.Topic, key.ID, key.Partition)
		switch {
		case pi != nil && c.g.lanes.Splits(key, pi):
			c.renewLeases(by, key, pi)
			c.syncLanes(by, key, pi, c.g.target.Pieces[i])
		case pi != nil && c.g.awaitsStart(key, pi) && c.g.wholeFor(c.g.target.Pieces[i]) == nil:
			c.renewLeases(by, key, pi)
		case pi != nil:
			c.syncPartition(by, i, key, pi)
		case c.opened[key]:
			c.grantWhole(by, i, key)
		default:
			for _, p := range c.g.target.Pieces[i] {
				if st := by[p.Worker]; st != nil && c.g.startPending(key) {
					st.pending = true
				}
			}
		}
	}
	for _, st := range states {
		mb := st.mb
		if !st.changed && !st.holds && c.g.Leader.Now < mb.syncAt+st.wait() && !c.g.lanes.MustLosePosition(mb.shared()) {
			continue // it stays delayed
		}
		if !st.changed {
			c.g.answerAssignment(mb)
			continue
		}
		if st.takes {
			mb.takesUntil = c.g.Leader.Now + min(mb.Rebalance, takeTimeout)
		}
		if st.leased {
			c.r.Applied = append(c.r.Applied, mb.ID)
		}
		c.fl.syncs = append(c.fl.syncs, syncing{mb, mb.Sync})
	}
}

// syncStates lists the members whose delayed sync can be served by this record.
func (c *composer) syncStates() []*syncState {
	var out []*syncState
	for _, mb := range c.g.Members {
		if mb.Sync == 0 || c.removed[mb.ID] || c.touched[mb.ID] {
			continue
		}
		sm := c.im.Ranges.Member(mb.ID)
		if sm == nil || mb.Plain && c.g.awaitsLogStart(mb) || !mb.Plain && c.g.awaitsJudgement(mb) {
			continue
		}
		out = append(out, &syncState{mb: mb, renewLease: sm.Applied == 0, awaitsLane: mb.ExpectsLane})
	}
	return out
}

// syncPartition adds the changes in one partition for the members that sync.
func (c *composer) syncPartition(by map[keyrange.Worker]*syncState, i int, key layout.Key, pi *image.PartitionImage) {
	pieces := c.g.target.Pieces[i]
	c.renewLeases(by, key, pi)
	layout.Overlay(pi, pieces, func(r keyrange.Range, owner keyrange.Owner, target keyrange.Worker) {
		if owner.Free() {
			c.grantFree(by, key, pi, r, target)
			return
		}
		st := by[owner.Worker]
		if st == nil {
			return
		}
		st.holds = true
		if target == owner.Worker || st.mb.Plain && !st.mb.Cooperative {
			return // an eager member is told to rejoin, and gives up all its partitions then
		}
		until := c.g.untilOf(key, pi)
		c.g.eachToRevoke(key, pi, r, owner.Worker, func(part keyrange.Range) {
			c.drain(st, key, part, owner.Worker, until)
		})
	})
}

// grantFree grants a free range. A plain member takes a partition only whole, once all its slots have reached the hand-over offset;
// until then free ranges are reserved for it, or granted to their previous owners to catch up.
func (c *composer) grantFree(by map[keyrange.Worker]*syncState, key layout.Key, pi *image.PartitionImage, r keyrange.Range, target keyrange.Worker) {
	if c.g.awaitsTransaction(key, r) {
		if st := by[target]; st != nil {
			for _, part := range c.g.decidedParts(key, r, target) {
				c.grant(st, key, part, target)
			}
		}
		return
	}
	mb := c.g.workers[target]
	if mb == nil || !mb.Plain {
		if st := by[target]; st != nil {
			c.grant(st, key, r, target)
		}
		return
	}
	h, behind := c.g.handovers[key], false
	h.behind(c.g, pi, r, func(part keyrange.Range, w keyrange.Worker) {
		behind = true
		if st := by[w]; st != nil {
			c.grant(st, key, part, w)
			c.drain(st, key, part, w, h.until)
		}
	})
	if st := by[target]; st != nil && r == keyrange.Whole() && !behind {
		c.grant(st, key, r, target)
	}
}

func (c *composer) drain(st *syncState, key layout.Key, r keyrange.Range, w keyrange.Worker, until int64) {
	if c.g.Leader.Now < st.mb.takesUntil || !c.g.securing.MayDrain(st.mb.shared()) {
		return
	}
	ch := layout.ChangeOf(image.ChangeDrain, key, r, w, 0)
	ch.Until = until
	c.r.Changes = append(c.r.Changes, ch)
	c.fl.counts.drained++
	st.changed = true
}

// grantWhole lets the record grant a partition that it opens to the members that sync.
func (c *composer) grantWhole(by map[keyrange.Worker]*syncState, i int, key layout.Key) {
	if c.g.awaitsTransaction(key, keyrange.Whole()) {
		return
	}
	for _, p := range c.g.target.Pieces[i] {
		if st := by[p.Worker]; st != nil && (!st.mb.Plain || p.Range == keyrange.Whole()) {
			c.grant(st, key, p.Range, p.Worker)
		}
	}
}

func (c *composer) grant(st *syncState, key layout.Key, r keyrange.Range, to keyrange.Worker) {
	if _, reads := st.mb.forfeited[key.Topic]; reads {
		return
	}
	if l := c.g.logs[key]; !st.mb.Plain && l != nil && l.wanted && l.offered && !l.judged && c.g.Leader.Now < l.validFrom+lookupTimeout {
		return // the first verdict is late: the broker is slow, or an election is under way
	}
	if listsAny(st.mb.listed[heldKey{key.Topic, key.Partition}], key, r) {
		return // it would take the grant for a renewed lease, and go on beyond a lowered frontier
	}
	if !c.g.passOn(st.mb, key, r, to) {
		st.stale = true
		return
	}
	c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeGrant, key, r, to, 0))
	c.fl.counts.granted++
	if st.mb.Profile != nil && c.g.lanes != nil {
		st.takes = true
	}
	st.changed, st.leased = true, true
}

// passOn notes the next owner of a range, or reports that the member first needs an assignment without it. An eager member such as
// kafka-python keeps its position in a number that it gets back in the same rebalance, so it would repeat what another has read meanwhile.
func (g *Group) passOn(mb *member, key layout.Key, r keyrange.Range, to keyrange.Worker) bool {
	number := key
	if mb.Plain {
		if n, ok := lanes.NumberOf(g.Group, key, r); ok {
			number.Partition = n
		}
	}
	if g.grantees[number] != to && slices.Contains(mb.gaveUp, number) {
		return false
	}
	g.grantees[key], g.grantees[number] = to, to
	return true
}

// renewLeases gives new leases to the members that sync: for ranges that return to them, for the ranges of a replaced static member, for a
// hot slot that gets a range of its own, and to merge adjacent ranges where there are many. The owner learns of the new lease from
// this very SyncGroup response, which is why leases are renewed nowhere else.
func (c *composer) renewLeases(by map[keyrange.Worker]*syncState, key layout.Key, pi *image.PartitionImage) {
	merge := pi.Lanes == nil && pi.Owners.Len() > max(1, min(c.g.Leader.Config.MaxRanges, image.MaxPieces)/2)
	var run keyrange.Range // adjacent ranges of one worker, under several leases
	var holder keyrange.Worker
	leases := 0
	end := func() {
		if st := by[holder]; st != nil && leases > 1 {
			c.renewLease(st, key, run, holder)
		}
		leases = 0
	}
	for r, owner := range pi.Owners.All() {
		st := by[owner.Worker]
		if st == nil || owner.Free() {
			end()
			continue
		}
		if st.renewLease {
			c.renewLease(st, key, r, owner.Worker)
			continue
		}
		for i := firstDrain(pi, r.Lo); i < len(pi.Drains) && pi.Drains[i].Range.Lo <= r.Hi; i++ {
			if pi.Drains[i].Returning {
				c.renewLease(st, key, pi.Drains[i].Range.Overlap(r), owner.Worker)
			}
		}
		if !merge {
			continue
		}
		if leases == 0 || owner.Worker != holder {
			end()
			run, holder = r, owner.Worker
		}
		run.Hi = r.Hi
		leases++
	}
	end()
	c.carve(by, key, pi)
}

func (c *composer) renewLease(st *syncState, key layout.Key, r keyrange.Range, w keyrange.Worker) {
	c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeRelet, key, r, w, 0))
	st.changed, st.leased = true, true
}
