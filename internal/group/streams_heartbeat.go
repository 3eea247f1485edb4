package group

import "github.com/coordinatord/coordinatord/internal/group/event"

// streamsHeartbeat handles a StreamsGroupHeartbeat (key 88).
func (m *Machine) streamsHeartbeat(h *event.StreamsHeartbeat) {
	if refusal := checkStreamsHeartbeat(h); refusal != nil {
		m.leader.RefuseStreams(h, refusal)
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
	g, missing := m.enterFor(h.Group, h.Epoch, "Streams")
	if missing != nil {
		m.leader.RefuseStreams(h, missing)
		return
	}
	if !m.admission.refusesStreams(g, h) {
		g.streamsHeartbeat(h)
	}
	m.unloadIfIdle(g)
}
