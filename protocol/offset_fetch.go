package protocol

// OffsetFetch, key 9.
//
//	v0   offsets kept in ZooKeeper; gone
//	v1   from the coordinator; there is no top-level error, so a group's error stands on every partition
//	v2   null topics mean all; top-level error
//	v3   throttle time in the response
//	v4   throttling after the response
//	v5   leader epoch in the response (KIP-320)
//	v6   flexible
//	v7   require stable (KIP-447)
//	v8   many groups, each with its own error; the old fields are gone
//	v9   member id and epoch (KIP-848)
//	v10  topic ids instead of names, in both directions

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

const (
	offsetFetchTopError = 2
	offsetFetchBatched  = 8
	offsetFetchTopicIDs = 10
)

type offsetFetch struct {
	version  int16
	ev       event.Fetch
	msg      *kmsg.OffsetFetchRequest
	failed   image.Code      // v10: a required lookup of a topic id in Kafka failed
	unknown  [][]fetchedByID // v10, by group: topics whose id does not exist
	metadata Lookup          // topic metadata from Kafka; nil: none
	refused  map[int]string  // by group index: why its progress request frame is invalid

	apps  scale.Apps
	named map[[2]int][]int32 // by index of group and topic: the real partitions for which the event has virtual ones
}

type fetchedByID struct {
	id         image.TopicID
	partitions []int32
}

func newOffsetFetch(msg *kmsg.OffsetFetchRequest, client image.Client) *offsetFetch {
	f := &offsetFetch{version: msg.Version, msg: msg, ev: event.Fetch{RequireStable: msg.RequireStable, ClientID: clone(&client.ID), ClientHost: strings.Clone(client.Host)}}
	if msg.Version < offsetFetchBatched {
		g := event.FetchGroup{Group: strings.Clone(msg.Group), MemberEpoch: -1, All: msg.Topics == nil}
		for _, t := range msg.Topics {
			g.Topics = append(g.Topics, partitionSet(t.Topic, t.Partitions))
		}
		f.ev.Groups = []event.FetchGroup{g}
		f.readProgress(0, &msg.UnknownTags)
		return f
	}
	f.ev.Groups = make([]event.FetchGroup, len(msg.Groups))
	for i, in := range msg.Groups {
		g := &f.ev.Groups[i]
		g.Group = strings.Clone(in.Group)
		g.MemberID = clone(in.MemberID)
		g.MemberEpoch = in.MemberEpoch
		g.All = in.Topics == nil
		f.readProgress(i, &msg.Groups[i].UnknownTags)
		if msg.Version >= offsetFetchTopicIDs {
			continue // Accept gives the names
		}
		for _, t := range in.Topics {
			g.Topics = append(g.Topics, partitionSet(t.Topic, t.Partitions))
		}
	}
	return f
}

// readProgress reads the frame by which a client asks for the progress of partitions.
func (f *offsetFetch) readProgress(i int, tags *kmsg.Tags) {
	frame, ok := frameTag(tags)
	if !ok {
		return
	}
	if _, err := krframe.ParseProgressRequest(frame); err != nil {
		if f.refused == nil {
			f.refused = make(map[int]string)
		}
		f.refused[i] = err.Error()
		return
	}
	f.ev.Groups[i].Progress = true
}

func partitionSet(topic string, partitions []int32) image.PartitionSet {
	return image.PartitionSet{Topic: strings.Clone(topic), Partitions: partitions}
}

// Question implements [Questioner].
func (f *offsetFetch) Question(q *Question, _ func(group string) bool) {
	q.Purpose = ToFetch
	f.apps = q.Apps
	q.OnlyLanes = q.Lanes != nil && f.onlyLanes(q.Lanes)
	for i := range f.ev.Groups {
		g := &f.ev.Groups[i]
		if g.All {
			q.WholeGroups = append(q.WholeGroups, g.Group)
		}
		if reason, ok := f.refused[i]; ok {
			q.Refused = append(q.Refused, Refusal{g.Group, "offset fetch: " + reason})
		}
		if f.version < offsetFetchTopicIDs {
			for _, t := range g.Topics {
				q.Topics = append(q.Topics, TopicRef{Name: t.Topic})
			}
			continue
		}
		for _, t := range f.msg.Groups[i].Topics {
			if t.TopicID != noTopicID {
				q.Topics = append(q.Topics, TopicRef{ID: t.TopicID})
			}
		}
	}
}

// Accept implements [Questioner].
func (f *offsetFetch) Accept(a Answer) {
	f.metadata = a.Topics
	if f.version < offsetFetchTopicIDs {
		f.resolveNames(a.Topics)
	} else {
		f.resolveIDs(a)
	}
	f.askForTasks()
}

// resolveIDs adds the topics that the request names by id.
func (f *offsetFetch) resolveIDs(a Answer) {
	f.unknown = make([][]fetchedByID, len(f.msg.Groups))
	for i, g := range f.msg.Groups {
		for _, t := range g.Topics {
			topic, ok := byID(a.Topics, t.TopicID)
			if !ok {
				if t.TopicID != noTopicID {
					f.failed = a.Absent
				}
				f.unknown[i] = append(f.unknown[i], fetchedByID{t.TopicID, t.Partitions})
				continue
			}
			f.ev.Groups[i].Topics = append(f.ev.Groups[i].Topics, partitionSet(topic.Name, t.Partitions))
			f.ev.Groups[i].IDs = append(f.ev.Groups[i].IDs, t.TopicID)
		}
	}
}

// resolveNames adds Kafka's topic ids for the names, so that a recreated topic inherits no offsets.
func (f *offsetFetch) resolveNames(metadata Lookup) {
	for i := range f.ev.Groups {
		g := &f.ev.Groups[i]
		for j := range g.Topics {
			topic, _ := metadata.ByName(g.Topics[j].Topic) // the zero id for an unknown topic
			g.IDs = append(g.IDs, topic.ID)
		}
	}
}

// Event implements [Request].
func (f *offsetFetch) Event(id event.ReqID) event.Event {
	if f.failed != image.None {
		return nil
	}
	f.ev.Req = id
	return f.ev
}

// Answer implements [Request].
func (f *offsetFetch) Answer(res event.Result) kmsg.Response {
	if f.failed != image.None {
		return f.Fail(f.failed)
	}
	r := res.(event.FetchResult)
	for i := range r.Groups {
		if _, bad := f.refused[i]; bad && r.Groups[i].Code == image.None {
			r.Groups[i] = event.FetchedGroup{Group: r.Groups[i].Group, Code: image.InvalidRequest}
		}
		switch {
		case f.metadata == nil:
		case f.ev.Groups[i].All:
			r.Groups[i].Topics = Present(r.Groups[i].Topics, f.metadata)
		default:
			hideDeleted(r.Groups[i].Topics, f.metadata)
		}
		f.showScaled(i, &r.Groups[i])
	}
	if f.version < offsetFetchBatched {
		return f.single(&r.Groups[0])
	}
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.Version = f.version
	resp.Groups = make([]kmsg.OffsetFetchResponseGroup, len(r.Groups))
	for i := range r.Groups {
		resp.Groups[i] = f.group(i, &r.Groups[i])
	}
	return resp
}

// Present removes, in place, the topics that known has as deleted or under a new id. A recreated topic inherits no offsets, even
// before the image has its new id.
func Present(topics []event.FetchedTopic, metadata Lookup) []event.FetchedTopic {
	return slices.DeleteFunc(topics, func(t event.FetchedTopic) bool {
		now, ok := metadata.ByName(t.Topic)
		if !ok {
			return isDeleted(metadata, t.ID)
		}
		return t.ID != noTopicID && now.ID != noTopicID && now.ID != t.ID
	})
}

// hideDeleted reports no committed offset for requested topics that are deleted.
func hideDeleted(topics []event.FetchedTopic, metadata Lookup) {
	for i := range topics {
		if _, ok := metadata.ByName(topics[i].Topic); ok || !isDeleted(metadata, topics[i].ID) {
			continue
		}
		for j := range topics[i].Partitions {
			topics[i].Partitions[j] = event.FetchedPartition{Partition: topics[i].Partitions[j].Partition, Offset: -1, LeaderEpoch: -1}
		}
	}
}

// single is the layout before v8.
func (f *offsetFetch) single(g *event.FetchedGroup) kmsg.Response {
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.Version = f.version
	if g.Code != image.None {
		if f.version >= offsetFetchTopError {
			resp.ErrorCode = int16(g.Code)
			return resp
		}
		resp.Topics = make([]kmsg.OffsetFetchResponseTopic, len(f.ev.Groups[0].Topics))
		for i, t := range f.ev.Groups[0].Topics {
			resp.Topics[i].Topic = t.Topic
			for _, p := range t.Partitions {
				resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, kmsg.OffsetFetchResponseTopicPartition{
					Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: new(string), ErrorCode: int16(g.Code),
				})
			}
		}
		return resp
	}
	resp.Topics = make([]kmsg.OffsetFetchResponseTopic, len(g.Topics))
	for i := range g.Topics {
		t := &g.Topics[i]
		resp.Topics[i].Topic = t.Topic
		resp.Topics[i].Partitions = make([]kmsg.OffsetFetchResponseTopicPartition, len(t.Partitions))
		for j := range t.Partitions {
			p := &t.Partitions[j]
			resp.Topics[i].Partitions[j] = kmsg.OffsetFetchResponseTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: &p.Metadata, ErrorCode: int16(p.Code),
			}
			setProgress(&resp.Topics[i].Partitions[j].UnknownTags, p)
		}
	}
	return resp
}

// setProgress adds a partition's progress as a tagged field, if the client asked for it.
func setProgress(tags *kmsg.Tags, p *event.FetchedPartition) {
	if p.Progress == nil {
		return
	}
	if frame := progressFrame(p.Progress, p.Workers); frame != nil {
		tags.Set(krframe.Tag, frame)
	}
}

// group is one group of the layout from v8 on.
func (f *offsetFetch) group(i int, g *event.FetchedGroup) kmsg.OffsetFetchResponseGroup {
	out := kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: int16(g.Code)}
	if g.Code != image.None {
		return out
	}
	out.Topics = make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(g.Topics))
	for n := range g.Topics {
		t := &g.Topics[n]
		topic := kmsg.OffsetFetchResponseGroupTopic{Partitions: make([]kmsg.OffsetFetchResponseGroupTopicPartition, len(t.Partitions))}
		switch {
		case f.version < offsetFetchTopicIDs:
			topic.Topic = t.Topic
		case !f.ev.Groups[i].All && n < len(f.ev.Groups[i].IDs):
			topic.TopicID = f.ev.Groups[i].IDs[n]
		case t.ID == noTopicID:
			continue // a response with topic ids cannot name it
		default:
			topic.TopicID = t.ID
		}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			topic.Partitions[j] = kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: &p.Metadata, ErrorCode: int16(p.Code),
			}
			setProgress(&topic.Partitions[j].UnknownTags, p)
		}
		out.Topics = append(out.Topics, topic)
	}
	if f.version < offsetFetchTopicIDs {
		return out
	}
	for _, u := range f.unknown[i] {
		topic := kmsg.OffsetFetchResponseGroupTopic{TopicID: u.id}
		for _, p := range u.partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
				Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: new(string), ErrorCode: int16(image.UnknownTopicID),
			})
		}
		out.Topics = append(out.Topics, topic)
	}
	return out
}

// Fail implements [Request]. COORDINATOR_NOT_AVAILABLE becomes NOT_COORDINATOR: older consumers do not expect the former in this
// response, and both make a client rediscover the coordinator.
func (f *offsetFetch) Fail(code image.Code) kmsg.Response {
	if code == image.CoordinatorNotAvailable {
		code = image.NotCoordinator
	}
	r := event.FetchResult{Groups: make([]event.FetchedGroup, len(f.ev.Groups))}
	for i, g := range f.ev.Groups {
		r.Groups[i] = event.FetchedGroup{Group: g.Group, Code: code}
	}
	f.failed = image.None
	return f.Answer(r)
}
