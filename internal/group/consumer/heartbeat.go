package consumer

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// ConsumerHeartbeat handles a ConsumerGroupHeartbeat (key 68). A heartbeat that changes no state is answered at once, without a record.
func (g *Group) ConsumerHeartbeat(h *event.ConsumerHeartbeat) bool {
	if g.MustQueue() {
		g.EnqueueHeartbeat(h)
		return true
	}
	g.CatchUp()
	mb := g.ByID[h.MemberID]
	if refusal := g.check(h, mb); refusal != nil {
		g.Leader.NoticeRefusal(h, refusal)
		g.Respond(nil, h.Req, h, refusal)
		return true
	}
	switch h.Epoch {
	case event.EpochLeave:
		g.Dismiss(mb, event.MemberLeft, kind.Reason(""))
		g.afterLeaves()
	case event.EpochAway:
		away := mb.state
		away.Away, away.Revoking = true, nil
		g.put(&away)
	default:
		g.joinOrRenew(h, mb)
		return true
	}
	g.Respond(nil, h.Req, h, &event.ConsumerHeartbeatResult{MemberID: h.MemberID, Epoch: h.Epoch})
	return true
}

// check returns the refusal of a heartbeat, in Kafka's order, or nil. The member may be nil.
func (g *Group) check(h *event.ConsumerHeartbeat, mb *member) *event.ConsumerHeartbeatResult {
	if h.Epoch >= 0 && !g.HasCapacity(g.Leader.Config.Consumer.MaxSize, h.MemberID, h.InstanceID) {
		return kind.GroupFull(g.Leader.Config.Consumer.MaxSize)
	}
	sender := kind.Sender{Known: mb != nil && !mb.state.Classic()}
	if owner := g.Static(h.InstanceID); owner != nil {
		sender.Owner, sender.Replaceable = owner.ID, owner.state.Away || owner.state.Classic()
	}
	if refusal := g.Leader.CheckSender(h, sender); refusal != nil || h.Epoch < 0 {
		return refusal
	}
	if h.Epoch > 0 {
		if refusal := kind.CheckEpoch(h, &mb.state); refusal != nil {
			return refusal
		}
	}
	return kind.BadRegex(h)
}

// joinOrRenew handles the heartbeat of a joining member, for which mb may be nil, or of a current member.
func (g *Group) joinOrRenew(h *event.ConsumerHeartbeat, mb *member) {
	changes := g.Changes()
	var before image.ConsumerMember
	if h.Epoch == event.EpochJoin {
		before = g.predecessor(h.MemberID, h.InstanceID, "")
	} else {
		before = mb.state
	}
	to := before
	g.Leader.Amend(&to, h)
	g.config = h.Config
	mb = g.update(&before, &to, func() kind.Owned { return kind.OwnedByID(h.Owned) })
	mb.reported.Note(h.Owned)
	result := &event.ConsumerHeartbeatResult{
		MemberID: mb.ID, Epoch: mb.state.Epoch, Regex: mb.state.Regex,
		Interval: g.Leader.HeartbeatInterval(h, !mb.state.Reconciled(g.Epoch) || g.Image.IsPausedBriefly()),
	}
	changed := g.Changes() != changes
	converted := before.Previous == image.AnyEpoch // a range group may have freed a deleted topic, and a former leader not have said so
	if mb.Resend || converted || h.Full() || plant.ShortAssignment || changed && !slices.Equal(before.Assigned, mb.state.Assigned) {
		result.Assignment, mb.Resend = kind.ByTopicID(mb.state.Assigned), false
	}
	about := &mb.EpochMember
	if changed {
		about = nil // a description that follows the response shows the new group epoch
	}
	g.Respond(about, h.Req, h, result)
}
