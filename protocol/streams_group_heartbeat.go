package protocol

// StreamsGroupHeartbeat, key 88 (KIP-1071).
//
//	v0  flexible
//	v1  the acceptable recovery lag has 64 bits; the status for missing client tags; the response can ask for the description

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// StreamsHeartbeat is a StreamsGroupHeartbeat request. It shares no memory with the decoded message.
type StreamsHeartbeat struct{ ev event.StreamsHeartbeat }

func newStreamsHeartbeat(msg *kmsg.StreamsGroupHeartbeatRequest, client image.Client) *StreamsHeartbeat {
	h := &StreamsHeartbeat{event.StreamsHeartbeat{
		Version: msg.Version, Group: strings.Clone(msg.Group), MemberID: strings.Clone(msg.MemberID), Epoch: msg.MemberEpoch,
		EndpointEpoch: msg.EndpointInformationEpoch, InstanceID: clone(msg.InstanceID), Rack: clone(msg.RackID),
		Client:           image.Client{ID: strings.Clone(client.ID), Host: strings.Clone(client.Host)},
		RebalanceTimeout: msg.RebalanceTimeoutMillis, Topology: streamsproto.Topology(msg.Topology), Process: clone(msg.ProcessID),
		Offsets: reportedOffsets(msg.TaskOffsets), EndOffsets: reportedOffsets(msg.TaskEndOffsets), Shutdown: msg.ShutdownApplication,
	}}
	ev := &h.ev
	var owned tasks.Roles
	ev.Owned = &owned
	for role, list := range [...][]kmsg.TaskIDs{tasks.Active: msg.ActiveTasks, tasks.Standby: msg.StandbyTasks, tasks.Warmup: msg.WarmupTasks} {
		owned[role], ev.Lists[role] = reportedTasks(list), len(list)
		if list == nil {
			ev.Owned, ev.Lists[role] = nil, -1
		}
	}
	if e := msg.UserEndpoint; e != nil {
		ev.Endpoint = &image.Endpoint{Host: strings.Clone(e.Host), Port: e.Port}
	}
	if msg.ClientTags != nil {
		ev.Tags = make([]image.ClientTag, len(msg.ClientTags))
		for i, tag := range msg.ClientTags {
			ev.Tags[i] = image.ClientTag{Key: strings.Clone(tag.Key), Value: strings.Clone(tag.Value)}
		}
	}
	return h
}

func reportedTasks(list []kmsg.TaskIDs) tasks.Set {
	var ids []tasks.ID
	for _, entry := range list {
		subtopology := strings.Clone(entry.SubtopologyID)
		for _, p := range entry.Partitions {
			ids = append(ids, tasks.ID{Subtopology: subtopology, Partition: p})
		}
	}
	return tasks.NewSet(ids...)
}

func reportedOffsets(list []kmsg.TaskOffset) []tasks.Offset {
	if list == nil {
		return nil
	}
	offsets := make([]tasks.Offset, len(list))
	for i, o := range list {
		offsets[i] = tasks.Offset{Task: tasks.ID{Subtopology: strings.Clone(o.SubtopologyID), Partition: o.Partition}, Sum: o.Offset}
	}
	return offsets
}

// Group returns the group's name.
func (h *StreamsHeartbeat) Group() string { return h.ev.Group }

// Member returns the id that the member has chosen.
func (h *StreamsHeartbeat) Member() string { return h.ev.MemberID }

// Joins reports whether the member joins by this request.
func (h *StreamsHeartbeat) Joins() bool { return h.ev.Epoch == event.EpochJoin }

// Leaves reports whether the member leaves by this request, for good or for now.
func (h *StreamsHeartbeat) Leaves() bool { return h.ev.Epoch < 0 }

// Topics returns the topics of a join's topology, sorted.
func (h *StreamsHeartbeat) Topics() []string {
	if !h.Joins() || h.ev.Topology == nil {
		return nil
	}
	return h.ev.Topology.Topics()
}

// Configure sets the group's configs; nil: they are not known.
func (h *StreamsHeartbeat) Configure(c *event.StreamsConfig) { h.ev.Config = c }

// Describe lets the group ask for the member's description, which the first version cannot. sent is its answer, and may be nil.
func (h *StreamsHeartbeat) Describe(sent *description.Description) {
	h.ev.Describable, h.ev.Description = h.ev.Version > 0, sent
}

// Confirm sets [event.StreamsHeartbeat.Confirmed], with the partition counts that Kafka has answered.
func (h *StreamsHeartbeat) Confirm(partitions map[string]int32) {
	h.ev.Confirmed, h.ev.Partitions = true, partitions
}

// Event implements [Request].
func (h *StreamsHeartbeat) Event(id event.ReqID) event.Event {
	h.ev.Req = id
	return &h.ev
}

// Answer implements [Request].
func (h *StreamsHeartbeat) Answer(res event.Result) kmsg.Response {
	r := res.(*event.StreamsHeartbeatResult)
	resp := streamsproto.Refusal(h.ev.Version, int16(r.Code), r.Message)
	if r.Code != image.None {
		return resp
	}
	resp.MemberID, resp.MemberEpoch = r.MemberID, r.Epoch
	if h.Leaves() {
		return resp
	}
	resp.HeartbeatIntervalMillis, resp.TaskOffsetIntervalMillis = int32(r.Interval.Milliseconds()), int32(r.TaskOffsetInterval.Milliseconds())
	resp.AcceptableRecoveryLag, resp.EndpointInformationEpoch = r.AcceptableLag, r.EndpointEpoch
	for _, s := range r.Statuses {
		resp.Status = append(resp.Status, kmsg.StreamsGroupHeartbeatResponseStatus{StatusCode: int8(s.Code), StatusDetail: streamsproto.Shorten(s.Detail)})
	}
	if r.Tasks != nil {
		a := streamsAssignment(*r.Tasks)
		resp.ActiveTasks = a.ActiveTasks
		resp.StandbyTasks = a.StandbyTasks
		resp.WarmupTasks = a.WarmupTasks
	}
	if r.Endpoints != nil {
		resp.PartitionsByUserEndpoint = endpointList(r.Endpoints)
	}
	if len(r.Missing) > 0 {
		streamsproto.PutMissing(resp, r.Missing)
	}
	return resp
}

// streamsAssignment returns three lists that are not null.
func streamsAssignment(roles tasks.Roles) kmsg.StreamsAssignment {
	list := func(set tasks.Set) []kmsg.TaskIDs {
		ids := []kmsg.TaskIDs{}
		for subtopology, partitions := range set.BySubtopology() {
			ids = append(ids, kmsg.TaskIDs{SubtopologyID: subtopology, Partitions: partitions})
		}
		return ids
	}
	return kmsg.StreamsAssignment{ActiveTasks: list(roles[tasks.Active]), StandbyTasks: list(roles[tasks.Standby]), WarmupTasks: list(roles[tasks.Warmup])}
}

func endpointList(endpoints []event.EndpointPartitions) []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint {
	list := make([]kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint, len(endpoints))
	for i, e := range endpoints {
		entry := &list[i]
		entry.UserEndpoint = kmsg.Endpoint{Host: e.Endpoint.Host, Port: e.Endpoint.Port}
		for _, t := range e.Active {
			entry.ActivePartitions = append(entry.ActivePartitions, kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition{Topic: t.Topic, Partitions: t.Partitions})
		}
		for _, t := range e.Standby {
			entry.StandbyPartitions = append(entry.StandbyPartitions, kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition{Topic: t.Topic, Partitions: t.Partitions})
		}
	}
	return list
}

// Fail implements [Request].
func (h *StreamsHeartbeat) Fail(code image.Code) kmsg.Response {
	return streamsproto.Refusal(h.ev.Version, int16(code), "")
}
