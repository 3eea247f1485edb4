package kind

import "github.com/coordinatord/coordinatord/internal/group/event"

// StreamsIdentity returns the fields by which a StreamsGroupHeartbeat names its sender.
func StreamsIdentity(h *event.StreamsHeartbeat) Identity {
	return Identity{h.Group, h.MemberID, h.InstanceID, h.Epoch}
}

// ForStreams returns the response for a refusal.
func (r *Refusal) ForStreams() *event.StreamsHeartbeatResult {
	return &event.StreamsHeartbeatResult{Code: r.Code, Message: r.Message}
}

// RefuseStreams answers a StreamsGroupHeartbeat with an error and reports it.
func (r *LeaderState) RefuseStreams(h *event.StreamsHeartbeat, refusal *Refusal) {
	r.ReportRefusal(StreamsIdentity(h), *refusal)
	r.Reply(h.Req, refusal.ForStreams())
}

// EnqueueStreams keeps a StreamsGroupHeartbeat until the group is no longer busy.
func (g *Group) EnqueueStreams(h *event.StreamsHeartbeat) { g.enqueue(h) }
