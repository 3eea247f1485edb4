package group

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// consumerHeartbeat handles a ConsumerGroupHeartbeat (key 68).
func (m *Machine) consumerHeartbeat(h *event.ConsumerHeartbeat) {
	if refusal := checkHeartbeat(h); refusal != nil {
		m.leader.RefuseHeartbeat(h, refusal)
		return
	}
	if h.MemberID == "" && h.Epoch == event.EpochJoin {
		h.MemberID = h.FreshID
	}
	if len(m.upserting) == 0 || !m.awaitTopics(h, sender{h.Group, h.MemberID}, topicsOf(h)) {
		m.deliverHeartbeat(h)
	}
}

// topicsOf returns the topics that a heartbeat names or matches.
func topicsOf(h *event.ConsumerHeartbeat) []string {
	if h.Match == nil {
		return h.Topics
	}
	return slices.Concat(h.Topics, h.Match.Topics)
}

// enterFor returns the group of a heartbeat with a member epoch, or Kafka's refusal if there is none and the heartbeat is no join.
func (m *Machine) enterFor(name string, epoch int32, groupType string) (*loadedGroup, *kind.Refusal) {
	switch g := m.enter(name); {
	case g != nil:
		return g, nil
	case epoch == event.EpochJoin || m.image.Group(name) != nil:
		return m.load(name), nil
	case epoch > 0:
		return nil, kind.Refusef(image.GroupIDNotFound, "%s group %s not found.", groupType, name)
	}
	return nil, kind.Refusef(image.GroupIDNotFound, "Group %s not found.", name)
}

func (m *Machine) deliverHeartbeat(h *event.ConsumerHeartbeat) {
	g, missing := m.enterFor(h.Group, h.Epoch, "Consumer")
	if missing != nil {
		m.leader.RefuseHeartbeat(h, kind.HeartbeatError(missing.Code, "%s", missing.Message))
		return
	}
	if !m.admission.refusesHeartbeat(g, h) && !g.resumeLanesFor(h) && !g.Kind.ConsumerHeartbeat(h) {
		g.upgradeFor(h)
	}
	m.unloadIfIdle(g)
}

// checkHeartbeat validates a request without regard to its group, and returns the error response or nil. Order and messages are Kafka's.
func checkHeartbeat(h *event.ConsumerHeartbeat) *event.ConsumerHeartbeatResult {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	joins, message := h.Epoch == event.EpochJoin, ""
	switch {
	case blank(&h.MemberID) && (h.Version >= 1 || h.Epoch > 0 || h.Epoch == event.EpochLeave):
		message = "MemberId can't be empty."
	case blank(&h.Group):
		message = "GroupId can't be empty."
	case blank(h.InstanceID):
		message = "InstanceId can't be empty."
	case blank(h.Rack):
		message = "RackId can't be empty."
	case joins && h.RebalanceTimeout == -1:
		message = "RebalanceTimeoutMs must be provided in first request."
	case joins && (h.Owned == nil || len(h.Owned) > 0):
		message = "TopicPartitions must be empty when (re-)joining."
	case joins && h.Topics == nil && h.Regex == nil:
		message = "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
	case h.Epoch == event.EpochAway && h.InstanceID == nil:
		message = "InstanceId can't be null."
	case h.Epoch < event.EpochAway:
		message = "MemberEpoch is invalid."
	case h.Assignor != nil && *h.Assignor != kind.AssignorUniform && *h.Assignor != kind.AssignorRange:
		return kind.HeartbeatError(image.UnsupportedAssignor, "ServerAssignor %s is not supported. Supported assignors: uniform, range.", *h.Assignor)
	default:
		return nil
	}
	return &event.ConsumerHeartbeatResult{Code: image.InvalidRequest, Message: message}
}
