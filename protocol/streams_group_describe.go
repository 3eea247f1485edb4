package protocol

// StreamsGroupDescribe, key 89 (KIP-1071).
//
//	v0  flexible; group ids, authorized operations when asked for
//	v1  the assignor; the description of the topology when asked for, which package coordinator adds

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// descriptionNotStored is a value of TopologyDescriptionStatus.
const descriptionNotStored = 1

type streamsDescribe struct {
	version     int16
	operations  bool
	description bool
	stored      bool // see [streamsproto.RequestStored]
	groups      []string
	client      image.Client
}

func newStreamsDescribe(msg *kmsg.StreamsGroupDescribeRequest, client image.Client) *streamsDescribe {
	return &streamsDescribe{
		version: msg.Version, operations: msg.IncludeAuthorizedOperations, description: msg.IncludeTopologyDescription,
		stored: streamsproto.RequestsStored(msg), groups: cloneAll(msg.Groups), client: image.Client{ID: strings.Clone(client.ID), Host: client.Host},
	}
}

func (d *streamsDescribe) Event(id event.ReqID) event.Event {
	ev := event.DescribeStreams{Req: id, Groups: d.groups}
	if !d.stored {
		ev.Client = d.client
	}
	return ev
}

func (d *streamsDescribe) Answer(res event.Result) kmsg.Response {
	r := res.(event.DescribeResult)
	resp := &kmsg.StreamsGroupDescribeResponse{Version: d.version, Groups: make([]kmsg.StreamsGroupDescribeResponseGroup, len(r.Groups))}
	for i := range r.Groups {
		resp.Groups[i] = d.group(&r.Groups[i])
	}
	return resp
}

func (d *streamsDescribe) group(g *event.DescribedGroup) kmsg.StreamsGroupDescribeResponseGroup {
	out := kmsg.StreamsGroupDescribeResponseGroup{
		ErrorCode: int16(g.Code), ErrorMessage: orNull(g.Message), Group: g.Group, AuthorizedOperations: noOperations,
	}
	if g.Code != image.None {
		return out
	}
	if d.operations {
		out.AuthorizedOperations = allGroupOperations
	}
	if d.description {
		out.TopologyDescriptionStatus = descriptionNotStored
	}
	out.State = g.State
	out.Epoch = g.Generation
	out.AssignmentEpoch = g.Streams.AssignmentEpoch
	out.AssignorName = new(g.Protocol)
	out.Topology = describedTopology(g.Streams.Topology, g.Streams.Plan)
	if d.stored {
		streamsproto.PutStored(&out, g.Streams.Topology)
	}
	out.Members = make([]kmsg.StreamsGroupDescribeResponseGroupMember, len(g.Members))
	for i := range g.Members {
		out.Members[i] = describedStreamsMember(&g.Members[i], &g.Streams.Members[i])
	}
	return out
}

// describedTopology sorts all lists, as Kafka does. The internal topics of a group that is ready have their derived partition counts.
func describedTopology(t *topology.Topology, plan *topology.Plan) *kmsg.StreamsGroupDescribeResponseGroupTopology {
	type subtopology = kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology
	internal := func(topics []topology.InternalTopic) []kmsg.TopicInfo {
		infos := streamsproto.TopicInfos(topics)
		for i := range infos {
			if plan != nil && plan.Status == topology.Ready {
				infos[i].NumPartitions = plan.Partitions[infos[i].Topic]
			}
		}
		slices.SortFunc(infos, func(a, b kmsg.TopicInfo) int { return cmp.Compare(a.Topic, b.Topic) })
		return infos
	}
	out := &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: t.Epoch, Subtopologies: make([]subtopology, len(t.Subtopologies))}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		out.Subtopologies[i] = subtopology{
			SubtopologyID: s.ID, SourceTopics: slices.Sorted(slices.Values(s.Sources)), RepartitionSinkTopics: slices.Sorted(slices.Values(s.RepartitionSinks)),
			StateChangelogTopics: internal(s.Changelogs), RepartitionSourceTopics: internal(s.RepartitionSources),
		}
	}
	slices.SortFunc(out.Subtopologies, func(a, b subtopology) int { return cmp.Compare(a.SubtopologyID, b.SubtopologyID) })
	return out
}

func describedStreamsMember(m *event.DescribedMember, s *event.DescribedStreamsMember) kmsg.StreamsGroupDescribeResponseGroupMember {
	out := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.MemberID, MemberEpoch: s.Epoch, InstanceID: m.InstanceID, RackID: orNull(s.Rack), ClientID: m.Client.ID, ClientHost: m.Client.Host,
		TopologyEpoch: s.TopologyEpoch, ProcessID: s.Process, TaskOffsets: describedOffsets(s.Progress.Offsets),
		TaskEndOffsets: describedOffsets(s.Progress.EndOffsets), Assignment: streamsAssignment(s.Assigned), TargetAssignment: streamsAssignment(s.Target),
	}
	if e := s.Endpoint; e != nil {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.Host, Port: e.Port}
	}
	for _, tag := range s.Tags {
		out.ClientTags = append(out.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: tag.Key, Value: tag.Value})
	}
	return out
}

func describedOffsets(offsets tasks.Offsets) (list []kmsg.TaskOffset) {
	for _, o := range offsets {
		list = append(list, kmsg.TaskOffset{SubtopologyID: o.Task.Subtopology, Partition: o.Task.Partition, Offset: o.Sum})
	}
	return list
}

func (d *streamsDescribe) Fail(code image.Code) kmsg.Response {
	return d.Answer(undescribed(d.groups, code))
}
