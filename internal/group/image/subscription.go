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
		if !im.readTopics(&im.Members[i], s.topics) {
			return Subscribed{Unknown: true}
		}
	}
	return s
}

// readTopics adds the topics of a classic member to a set, and reports whether they could be read.
func (im *Group) readTopics(m *MemberImage, into map[string]struct{}) bool {
	at := slices.IndexFunc(m.Protocols, func(p Protocol) bool { return p.Name == im.Protocol })
	return at >= 0 && consumerproto.ReadTopics(m.Protocols[at].Metadata, into)
}

// SubscribedWith is [Group.Subscribed] for those members that subscribe to a topic.
func (im *Group) SubscribedWith(topic string) Subscribed {
	switch all := im.Subscribed(); {
	case !all.Has(topic):
		return Subscribed{}
	case all.Unknown || im.IsStreams():
		return all
	}
	s := Subscribed{topics: make(map[string]struct{})}
	add := func(topics []string) {
		if slices.Contains(topics, topic) {
			for _, name := range topics {
				s.topics[name] = struct{}{}
			}
		}
	}
	switch {
	case im.IsConsumer():
		for i := range im.Consumers.Members {
			add(slices.Concat(im.Consumers.Members[i].Names, im.Consumers.Members[i].Matched))
		}
	case im.IsRange():
		for i := range im.Ranges.Members {
			add(im.Ranges.Members[i].Topics)
		}
	default:
		for i := range im.Members {
			own := Subscribed{topics: make(map[string]struct{})}
			im.readTopics(&im.Members[i], own.topics)
			add(own.Topics())
		}
	}
	return s
}
