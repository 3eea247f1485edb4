package gateway

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The APIs of consumer groups (KIP-848) and of streams groups (KIP-1071) are hidden while Kafka has no topic ids.

const (
	keyConsumerHeartbeat = int16(kmsg.ConsumerGroupHeartbeat)
	keyConsumerDescribe  = int16(kmsg.ConsumerGroupDescribe)
	keyStreamsHeartbeat  = int16(kmsg.StreamsGroupHeartbeat)
	keyStreamsDescribe   = int16(kmsg.StreamsGroupDescribe)
	keyStreamsTopology   = int16(kmsg.StreamsGroupTopologyDescriptionUpdate)
)

func isConsumerKey(key int16) bool { return key == keyConsumerHeartbeat || key == keyConsumerDescribe }

func isStreamsKey(key int16) bool {
	return key == keyStreamsHeartbeat || key == keyStreamsDescribe || key == keyStreamsTopology
}

func (d *Directory) offersConsumerProtocol() bool {
	return d.cfg.ConsumerProtocol != nil && d.cfg.ConsumerProtocol()
}

func (d *Directory) offersStreamsProtocol() bool {
	return d.cfg.StreamsProtocol != nil && d.cfg.StreamsProtocol()
}

// checkOffered refuses the APIs of a protocol while they are hidden. A connection that has a member is not checked again.
func (u *upstream) checkOffered(key int16) error {
	var protocol string
	switch {
	case isConsumerKey(key) && !u.groups.HasConsumerMember() && !u.srv.dir.offersConsumerProtocol():
		protocol = "consumer"
	case isStreamsKey(key) && !u.groups.HasStreamsMember() && !u.srv.dir.offersStreamsProtocol():
		protocol = "streams"
	default:
		return nil
	}
	return fmt.Errorf("api key %d is not served until Kafka has topic ids, which the %s protocol needs", key, protocol)
}
