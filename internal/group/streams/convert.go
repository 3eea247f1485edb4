package streams

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Convert handles a heartbeat to a group of another kind, or without an image. A join makes it a streams group if it is empty and not a
// consumer group, and is then dispatched again.
func Convert(g *kind.Group, h *event.StreamsHeartbeat) {
	var refusal *kind.Refusal
	switch {
	case g.Busy:
		g.EnqueueStreams(h)
		return
	case h.Epoch != event.EpochJoin || g.Image.IsConsumer() || g.State != kind.StateEmpty || g.Image != nil && len(g.Image.Members) > 0:
		refusal = kind.Refusef(image.GroupIDNotFound, "Group %s is not a streams group.", g.Name)
	default:
		refusal = checkFirstJoin(g.Leader, h)
	}
	if refusal != nil {
		g.Leader.RefuseStreams(h, refusal)
		return
	}
	r := &image.StreamsUpdate{Group: g.Name, Sequence: g.Image.NextSequence(), Time: g.Leader.Wall, Begin: true, Topology: h.Topology}
	r.Epoch, r.TargetEpoch, r.Settings = 1, 1, settingsOf(complete(h.Config, &g.Leader.Config.Streams))
	g.ConvertFor(r, h)
}

// The remaining methods handle the requests of other protocols.

// Join handles a JoinGroup (key 11), which converts an empty group. It returns false if that needs a range group.
func (g *Group) Join(j *event.Join) bool {
	switch g.CatchUp(); {
	case g.MustQueue():
		g.EnqueueJoin(j)
	case len(g.Members) > 0:
		g.Leader.RefuseJoin(j, image.InconsistentGroupProtocol, j.MemberID)
	case j.OffersRanges():
		return false
	default:
		g.MakeClassicFor(j)
	}
	return true
}

// ConsumerHeartbeat refuses a ConsumerGroupHeartbeat (key 68), even if the group is empty.
func (g *Group) ConsumerHeartbeat(h *event.ConsumerHeartbeat) bool {
	if g.MustQueue() {
		g.EnqueueHeartbeat(h)
	} else {
		g.Leader.RefuseHeartbeat(h, kind.HeartbeatError(image.GroupIDNotFound, "Group %s is not a consumer group.", g.Name))
	}
	return true
}

// Sync refuses a SyncGroup (key 14).
func (g *Group) Sync(s *event.Sync) {
	g.Leader.Reply(s.Req, event.SyncResult{Code: image.UnknownMemberID})
}

// Heartbeat refuses a Heartbeat (key 12).
func (*Group) Heartbeat(string, *string, int32) image.Code { return image.UnknownMemberID }

// Leave refuses a LeaveGroup (key 13).
func (g *Group) Leave(l *event.Leave) { g.Leader.RefuseLeave(l) }

// Vouch knows no member: none takes part in a conversion.
func (*Group) Vouch(string, *string) image.Code { return image.UnknownMemberID }
