package image

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// Subscribed are the topics that a group is subscribed to. Unknown stands for any topic.
type Subscribed struct {
	Unknown bool
	topics  map[string]struct{}
}

// Has reports whether the group may be subscribed to a topic.
func (s Subscribed) Has(topic string) bool {
	if s.Unknown {
		return true
	}
	_, ok := s.topics[topic]
	return ok
}

// Topics returns a new list of the topics, sorted; none if they are unknown.
func (s Subscribed) Topics() []string { return slices.Sorted(maps.Keys(s.topics)) }

// Consumes reports whether the members of a group of this protocol type subscribe to topics, as those of Kafka Connect do not.
func Consumes(protocolType string) bool {
	return protocolType == consumerproto.Type || protocolType == StreamsProtocolType
}

// WholeTopics returns the topics of which a group reads all partitions: those that its members subscribe to, or any once they have left.
// Consumers that assign partitions themselves may read a part only, and have none.
func (im *Group) WholeTopics() Subscribed {
	if len(im.Members) == 0 {
		return Subscribed{Unknown: Consumes(im.ProtocolType)}
	}
	return im.Subscribed()
}

// Subscribed reads the topics from the members' metadata as they were when the generation began. The members of a streams group subscribe
// to the source and repartition topics of its topology.
func (im *Group) Subscribed() Subscribed {
	if !Consumes(im.ProtocolType) {
		return Subscribed{}
	}
	s := Subscribed{topics: make(map[string]struct{})}
	if im.IsStreams() && len(im.Members) > 0 {
		for _, topic := range im.Streams.Topology.Inputs() {
			s.topics[topic] = struct{}{}
		}
		return s
	}
	if im.IsConsumer() {
		for _, topic := range im.ConsumerTopics() {
			s.topics[topic] = struct{}{}
		}
		return s
	}
	if im.IsRange() {
		for i := range im.Ranges.Members {
			for _, topic := range im.Ranges.Members[i].Topics {
				s.topics[topic] = struct{}{}
			}
		}
		return s
	}
	for i := range im.Members {
		at := -1
		for j := range im.Members[i].Protocols {
			if im.Members[i].Protocols[j].Name == im.Protocol {
				at = j
				break
			}
		}
		if at < 0 || !consumerproto.ReadTopics(im.Members[i].Protocols[at].Metadata, s.topics) {
			return Subscribed{Unknown: true}
		}
	}
	return s
}
