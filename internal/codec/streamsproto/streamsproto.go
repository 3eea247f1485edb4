// Package streamsproto has what gateway and coordinator share of StreamsGroupHeartbeat (KIP-1071): the decoding of a topology, the form of
// an error response, and the tagged fields that the daemon adds to the two APIs of streams groups.
package streamsproto

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// Topology returns a join's topology, which shares no memory with the request; nil for nil.
func Topology(in *kmsg.StreamsGroupHeartbeatRequestTopology) *topology.Topology {
	if in == nil {
		return nil
	}
	out := &topology.Topology{Epoch: in.Epoch}
	for i := range in.Subtopologies {
		s := &in.Subtopologies[i]
		sub := topology.Subtopology{
			ID: strings.Clone(s.SubtopologyID), Sources: cloneAll(s.SourceTopics), SourceRegexes: cloneAll(s.SourceTopicRegex),
			Changelogs: internalTopics(s.StateChangelogTopics), RepartitionSinks: cloneAll(s.RepartitionSinkTopics),
			RepartitionSources: internalTopics(s.RepartitionSourceTopics),
		}
		for _, c := range s.CopartitionGroups {
			sub.Copartitions = append(sub.Copartitions, topology.Copartition{
				Sources: slices.Clone(c.SourceTopics), SourceRegexes: slices.Clone(c.SourceTopicRegex), RepartitionSources: slices.Clone(c.RepartitionSourceTopics),
			})
		}
		out.Subtopologies = append(out.Subtopologies, sub)
	}
	return out
}

// Described returns the topology of a described group, in which internal topics may have their derived partition counts; nil for nil.
// The response has no co-partition groups.
func Described(in *kmsg.StreamsGroupDescribeResponseGroupTopology) *topology.Topology {
	if in == nil {
		return nil
	}
	out := &topology.Topology{Epoch: in.Epoch}
	for i := range in.Subtopologies {
		s := &in.Subtopologies[i]
		out.Subtopologies = append(out.Subtopologies, topology.Subtopology{
			ID: s.SubtopologyID, Sources: s.SourceTopics, Changelogs: internalTopics(s.StateChangelogTopics),
			RepartitionSinks: s.RepartitionSinkTopics, RepartitionSources: internalTopics(s.RepartitionSourceTopics),
		})
	}
	return out
}

func cloneAll(in []string) (out []string) {
	for _, s := range in {
		out = append(out, strings.Clone(s))
	}
	return out
}

func internalTopics(in []kmsg.TopicInfo) (out []topology.InternalTopic) {
	for _, t := range in {
		topic := topology.InternalTopic{Name: strings.Clone(t.Topic), Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor}
		for _, c := range t.Configs {
			topic.Configs = append(topic.Configs, topology.Config{Key: strings.Clone(c.Key), Value: strings.Clone(c.Value)})
		}
		out = append(out, topic)
	}
	return out
}

// maxText bounds a text that quotes a request. Java's clients cannot read a string of more than 32,767 bytes.
const maxText = 8 << 10

// Shorten cuts a message or a status detail to a length that every client reads.
func Shorten(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "..."
}

// Refusal returns the response for an error; an empty message is null.
func Refusal(version, code int16, message string) *kmsg.StreamsGroupHeartbeatResponse {
	resp := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	resp.Version, resp.ErrorCode, resp.Status = version, code, []kmsg.StreamsGroupHeartbeatResponseStatus{}
	if message != "" {
		resp.ErrorMessage = new(Shorten(message))
	}
	return resp
}

const (
	// tag is the tagged field of a note, in every message that has one. The gateway removes it from the responses to heartbeats.
	tag = 0x7374
	// noteVersion is the version of CreateTopics in which a note is encoded. Daemons of different releases exchange it.
	noteVersion = 7
)

// PutMissing adds a note with the internal topics that the gateway is to create.
func PutMissing(resp *kmsg.StreamsGroupHeartbeatResponse, topics []topology.InternalTopic) {
	req := kmsg.CreateTopicsRequest{Version: noteVersion}
	for _, t := range topics {
		topic := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.ReplicationFactor}
		for _, c := range t.Configs {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c.Key, Value: &c.Value})
		}
		req.Topics = append(req.Topics, topic)
	}
	resp.UnknownTags.Set(tag, req.AppendTo(nil))
}

// TakeMissing removes the note from a response and returns its topics; none if there is no note.
func TakeMissing(resp *kmsg.StreamsGroupHeartbeatResponse) []kmsg.CreateTopicsRequestTopic {
	value, ok := note(&resp.UnknownTags)
	resp.UnknownTags = kmsg.Tags{}
	if req := (kmsg.CreateTopicsRequest{Version: noteVersion}); ok && req.ReadFrom(value) == nil {
		return req.Topics
	}
	return nil
}

func note(tags *kmsg.Tags) (value []byte, ok bool) {
	tags.Each(func(key uint32, v []byte) {
		if key == tag {
			value, ok = v, true
		}
	})
	return value, ok
}
