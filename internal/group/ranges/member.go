package ranges

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// member is a member of a range group: a range member, or a plain one that holds whole partitions or lanes.
type member struct {
	sharedMember
	generation    int32 // its own: each member has one
	oldGeneration int32 // before its last join

	expelled bool // the next record removes it, or the one in flight

	protocol string // as it was answered
	reset    keyrange.Reset
	resetAge int64        // milliseconds
	declared []string     // worker-ids of its last join, even if another member has claimed them since
	gaveUp   []layout.Key // partitions and lane numbers that an eager member gave up with its join and may get back with its sync

	resend   bool // a member of the consumer protocol may not know its assignment
	reported kind.Reported
	// assignedAt is when such a member was sent an assignment; 0 once it has sent a further heartbeat.
	assignedAt time.Duration

	revoking      image.Grant // one partition of the revocation that such a member has to finish by revocationEnd
	revocationEnd kind.Deadline
	takesUntil    time.Duration // see takeTimeout

	sent     map[laneKey]sentOffset // of a plain member of a group with lanes
	metadata string                 // of its last commit

	wideCommits   uint32 // counts its commits of several numbers, each of which has the whole map if it keeps one
	transactsIdly bool   // it has made a transaction without a new offset

	// forfeited has the deleted topics that a cooperative plain member may still read. It is granted nothing of their names: a client
	// that finds the same partition in its next assignment keeps its position, and would skip the start of the new topic.
	forfeited     map[string]image.TopicID
	listed        map[heldKey][]event.HeldRange // in its last join
	listedNumbers []image.PartitionSet          // likewise, of a cooperative classic member

	arrival      arrival       // while it is Arriving
	syncAt       time.Duration // when its last sync came
	rebalanceEnd kind.Deadline // the deadline for its JoinGroup or SyncGroup
}

// sharedMember is the part of a member that the features see.
type sharedMember = lanes.Member

// shared returns nil for a nil member.
func (mb *member) shared() *sharedMember {
	if mb == nil {
		return nil
	}
	return &mb.sharedMember
}

// mirror updates the members from the image: a record that was reported as failed may have been committed.
func (g *Group) mirror() {
	im := g.Image
	if g.imageSequence == im.Sequence && g.workers != nil {
		return
	}
	if g.lanes != nil && g.Leader.Config.Lanes.Inspects { // a record that was reported as failed has been shown to nobody
		g.Observed.Changed(g.Leader.Durable, im, true, g.Leader.Now)
	}
	g.imageSequence = im.Sequence
	g.version++
	g.State = kind.StateStable
	g.Generation = im.Generation
	g.ProtocolType = consumerproto.Type
	defer g.followMarks(g.workers == nil && g.inherited)
	changed := g.dropRemovedMembers() || g.workers == nil
	for i := range im.Members {
		changed = g.mirrorMember(&im.Members[i], im.Ranges.MemberAt(i)) || changed
	}
	if !changed {
		return
	}
	if g.workers != nil {
		g.securing.NoteRebalance(g.Leader.Now)
	}
	g.structure++
	g.policies = nil
	maps.DeleteFunc(g.starts, func(_ layout.Key, s *start) bool { return s.none })
	g.workers = make(map[keyrange.Worker]*member, len(g.Members))
	for _, mb := range g.Members {
		for _, w := range mb.Workers {
			g.workers[w.Number] = mb
		}
	}
}

// mirrorMember updates one member from the image, and reports whether the change affects the target.
func (g *Group) mirrorMember(mi *image.MemberImage, sm *image.RangeMember) bool {
	mb := g.ByID[mi.MemberID]
	changed := mb == nil || mb.Plain != sm.Plain || !slices.Equal(mb.Workers, sm.Workers) || !slices.Equal(mb.Topics, sm.Topics) ||
		mb.reset != sm.Reset || mb.resetAge != sm.ResetAge
	if mb == nil {
		mb = g.addMember(mi, sm)
	}
	mb.Refresh(mi)
	if mb.Client != mi.Client {
		mb.Client = mi.Client
		mb.ForgetMetadata()
		changed = true
	}
	if mb.Instance != mi.InstanceID { // a member may join again under another instance id
		g.Unindex(mb, &mb.Member)
		mb.Instance = mi.InstanceID
		g.Index(mb, &mb.Member)
	}
	if mb.generation != sm.Generation {
		mb.oldGeneration = mb.generation
	}
	mb.generation = sm.Generation
	mb.Plain = sm.Plain
	mb.Cooperative = sm.Cooperative
	mb.Workers = sm.Workers
	mb.Topics = sm.Topics
	mb.reset, mb.resetAge = sm.Reset, sm.ResetAge
	mb.Profile, mb.resend = image.ProfileOf(mb.Protocols), true
	mb.protocol = layout.ProtocolOf(mb.Protocols, sm.Plain)
	return changed
}

// addMember adds a member of the image, with a full session.
func (g *Group) addMember(mi *image.MemberImage, sm *image.RangeMember) *member {
	mb := new(member)
	mb.AddedAt = g.Leader.Now
	mb.Load(mi)
	mb.Expiry = g.NewDeadline(func() { g.expireMember(mb) })
	mb.rebalanceEnd = g.NewDeadline(func() { g.memberLimit(mb) })
	mb.revocationEnd = g.NewDeadline(func() { g.revocationLimit(mb) })
	for _, w := range sm.Workers { // a new Raft leader knows no other declared workers
		mb.declared = append(mb.declared, w.ID)
	}
	mb.AssumeRefreshed(g.Group, sm)
	g.Add(mb, &mb.Member)
	g.sharedMembers = append(g.sharedMembers, mb.shared())
	g.Leader.Renew(&mb.Member)
	if t := g.PendingMembers[mb.ID]; t != nil { // its join was reported as failed, and the id issued again
		g.RemovePendingMember(t)
	}
	return mb
}

// dropRemovedMembers takes out the members that the image no longer has, and reports whether there were any.
func (g *Group) dropRemovedMembers() bool {
	before := len(g.Members)
	g.Members = slices.DeleteFunc(g.Members, func(mb *member) bool {
		removed := g.Image == nil || g.Image.MemberIndex(mb.ID) < 0
		if removed {
			g.dropMember(mb, g.Image.Refusal(mb.Instance))
		}
		return removed
	})
	if len(g.Members) == before {
		return false
	}
	g.sharedMembers = slices.DeleteFunc(g.sharedMembers, func(mb *sharedMember) bool { return !g.Has(mb.ID) })
	return true
}

// dropMember stops the timers of a member that the caller removes from Members, and answers its delayed requests with the code.
func (g *Group) dropMember(mb *member, code image.Code) {
	g.answerSync(mb, event.SyncResult{Code: code})
	g.refuseArrival(mb, code)
	g.Leader.Timers.Disarm(&mb.Expiry)
	g.Leader.Timers.Disarm(&mb.rebalanceEnd)
	g.Leader.Timers.Disarm(&mb.revocationEnd)
	g.Unindex(mb, &mb.Member)
}

// Vouch renews the session of a member whose join waits for a conversion.
func (g *Group) Vouch(memberID string, instance *string) image.Code {
	mb, code := g.findMember(memberID, instance)
	if code == image.None {
		g.Leader.Renew(&mb.Member)
	}
	return code
}

func (g *Group) hasRangeMember() bool {
	return slices.ContainsFunc(g.Members, func(mb *member) bool { return !mb.Plain })
}
