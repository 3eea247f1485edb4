package group

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// consumerHeartbeat handles a ConsumerGroupHeartbeat (key 68).
func (m *Machine) consumerHeartbeat(h *event.ConsumerHeartbeat) {
	if refusal := checkHeartbeat(h); refusal != nil {
		m.reign.RefuseHeartbeat(h, refusal)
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

func (m *Machine) deliverHeartbeat(h *event.ConsumerHeartbeat) {
	g := m.enter(h.Group)
	switch {
	case g != nil:
	case h.Epoch == event.EpochJoin || m.image.Group(h.Group) != nil:
		g = m.load(h.Group)
	case h.Epoch > 0:
		m.reign.RefuseHeartbeat(h, kind.HeartbeatError(image.GroupIDNotFound, "Consumer group %s not found.", h.Group))
		return
	default:
		m.reign.RefuseHeartbeat(h, kind.HeartbeatError(image.GroupIDNotFound, "Group %s not found.", h.Group))
		return
	}
	if !g.resumeLanesFor(h) && !g.Kind.ConsumerHeartbeat(h) {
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
