package coordinator

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// prepareHeartbeat gives a ConsumerGroupHeartbeat its group's configs and its topics. Only a request that states a subscription or
// brings new matches of a regex waits for Kafka: the image may have an old id of a topic that was not followed.
func (l *Loop) prepareHeartbeat(r *Request, h *protocol.ConsumerHeartbeat) {
	if name := h.Group(); l.cfg.GroupConfig != nil && name != "" && (h.Joins() || l.core.assigned.has(name)) {
		h.Configure(l.cfg.GroupConfig(name, h.Joins()))
	}
	if h.Subscribes() || l.core.assigned.lacksAny(h.Group(), h.Matches()) {
		l.resolve(r, h) // only an OffsetFetch can fail to resolve
	}
	h.SetKafkaDelay(l.cfg.Topics.Patience(0))
}

// endsMember reports whether a response terminates a consumer, or revokes its partitions, because of the group's state. Such a
// response is held until leadership is verified: a deposed leader knows nothing of newer groups, members and epochs.
func endsMember(key int16, code image.Code) bool {
	streams := key == int16(kmsg.StreamsGroupHeartbeat)
	if key != int16(kmsg.ConsumerGroupHeartbeat) && !streams {
		return false
	}
	switch code { //nolint:exhaustive // other codes are retriable, or do not depend on the group.
	case image.GroupIDNotFound, image.UnknownMemberID, image.FencedMemberEpoch, image.FencedInstanceID, image.UnreleasedInstanceID, image.GroupMaxSizeReached:
		return true
	case image.InvalidRequest: // another topology than the group's, or a task that it does not have
		return streams
	}
	return false
}
