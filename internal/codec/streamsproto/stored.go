package streamsproto

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// StreamsGroupDescribe omits a topology's co-partition groups, and does not tell stated partition counts from derived ones. So a request
// can ask, in a tagged field, for the topologies as they were stored. Each comes as a join of version 0, in a tagged field of its group.

// RequestStored makes a request ask for the stored topologies. Kafka ignores that.
func RequestStored(req *kmsg.StreamsGroupDescribeRequest) { req.UnknownTags.Set(tag, []byte{}) }

// RequestsStored reports whether a request asks for the stored topologies.
func RequestsStored(req *kmsg.StreamsGroupDescribeRequest) bool {
	_, ok := note(&req.UnknownTags)
	return ok
}

// PutStored adds the stored topology to a described group.
func PutStored(g *kmsg.StreamsGroupDescribeResponseGroup, t *topology.Topology) {
	join := kmsg.StreamsGroupHeartbeatRequest{Topology: Request(t)}
	g.UnknownTags.Set(tag, join.AppendTo(nil))
}

// Stored returns the stored topology of a described group; nil if the response has none that is valid.
func Stored(g *kmsg.StreamsGroupDescribeResponseGroup) *topology.Topology {
	var join kmsg.StreamsGroupHeartbeatRequest
	if value, ok := note(&g.UnknownTags); !ok || join.ReadFrom(value) != nil {
		return nil
	}
	if t := Topology(join.Topology); t != nil && t.CheckStructure() == nil {
		return t
	}
	return nil
}

// Request is the inverse of [Topology].
func Request(t *topology.Topology) *kmsg.StreamsGroupHeartbeatRequestTopology {
	out := &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: t.Epoch}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		sub := kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			SubtopologyID: s.ID, SourceTopics: s.Sources, SourceTopicRegex: s.SourceRegexes, StateChangelogTopics: TopicInfos(s.Changelogs),
			RepartitionSinkTopics: s.RepartitionSinks, RepartitionSourceTopics: TopicInfos(s.RepartitionSources),
		}
		for _, c := range s.Copartitions {
			sub.CopartitionGroups = append(sub.CopartitionGroups, kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{
				SourceTopics: c.Sources, SourceTopicRegex: c.SourceRegexes, RepartitionSourceTopics: c.RepartitionSources,
			})
		}
		out.Subtopologies = append(out.Subtopologies, sub)
	}
	return out
}

// TopicInfos returns internal topics in the form of the protocol.
func TopicInfos(topics []topology.InternalTopic) (infos []kmsg.TopicInfo) {
	for _, t := range topics {
		info := kmsg.TopicInfo{Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.ReplicationFactor}
		for _, c := range t.Configs {
			info.Configs = append(info.Configs, kmsg.TopicInfoConfig{Key: c.Key, Value: c.Value})
		}
		infos = append(infos, info)
	}
	return infos
}
