package group

import (
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// streamsHeartbeat handles a StreamsGroupHeartbeat (key 88).
func (m *Machine) streamsHeartbeat(h *event.StreamsHeartbeat) {
	if refusal := checkStreamsHeartbeat(h); refusal != nil {
		m.reign.RefuseStreams(h, refusal)
		return
	}
	if len(m.upserting) == 0 || !m.awaitTopics(h, sender{h.Group, h.MemberID}, m.awaitedBy(h)) {
		m.deliverStreamsHeartbeat(h)
	}
}

// awaitedBy returns the topics whose pending changes a heartbeat has to see.
func (m *Machine) awaitedBy(h *event.StreamsHeartbeat) []string {
	switch {
	case h.Topology != nil:
		return h.Topology.Topics()
	case h.Confirmed:
		topics, _, _ := m.image.AssignedTopics(h.Group)
		return topics
	}
	return nil
}

func (m *Machine) deliverStreamsHeartbeat(h *event.StreamsHeartbeat) {
	g := m.enter(h.Group)
	switch {
	case g != nil:
	case h.Epoch == event.EpochJoin || m.image.Group(h.Group) != nil:
		g = m.load(h.Group)
	case h.Epoch > 0:
		m.reign.RefuseStreams(h, kind.Refusef(image.GroupIDNotFound, "Streams group %s not found.", h.Group))
		return
	default:
		m.reign.RefuseStreams(h, kind.Refusef(image.GroupIDNotFound, "Group %s not found.", h.Group))
		return
	}
	g.streamsHeartbeat(h)
	m.unloadIfIdle(g)
}
