package image

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// StreamsMember returns a member of a streams group, or nil. It is valid until the next record is applied.
func (im *Group) StreamsMember(id string) *StreamsMember {
	if i := im.MemberIndex(id); i >= 0 && im.IsStreams() {
		return &im.Streams.Members[i]
	}
	return nil
}

// guardStreams checks a commit of a member of a streams group. A partition belongs to the active task of the sub-topology that reads its
// topic, and an older epoch is accepted if the member has held that task ever since.
func (im *Group) guardStreams(d *Guard, topics []OffsetTopic) Code {
	m := im.StreamsMember(d.MemberID)
	switch {
	case m == nil:
		return UnknownMemberID
	case m.Away:
		return StaleMemberEpoch
	case d.Generation == m.Epoch, plant.FormerOwnerCommit:
		return None
	}
	active, readers := m.ActiveTasks(), im.Streams.Topology.Readers()
	if !epochPasses(d.Generation, m.Epoch, topics, func(epoch int32, topic string, partition int32) bool {
		return slices.ContainsFunc(readers[topic], func(subtopology string) bool {
			i, ok := active.Index(tasks.ID{Subtopology: subtopology, Partition: partition})
			return ok && m.Since[i] <= epoch
		})
	}) {
		return StaleMemberEpoch
	}
	return None
}

// Input returns the entry of a topic that the group reads; zero if there is none.
func (s *StreamsState) Input(topic string) StreamsInput {
	if i, ok := slices.BinarySearchFunc(s.Inputs, topic, func(in StreamsInput, name string) int { return strings.Compare(in.Topic, name) }); ok {
		return s.Inputs[i]
	}
	return StreamsInput{}
}

// keepInputIDs sets the topic ids of a commit to those that the group read in the commit's epoch.
func (s *Streams) keepInputIDs(epoch int32, topics []OffsetTopic) {
	for i := range topics {
		switch in := s.Input(topics[i].Name); {
		case epoch < in.Since:
			topics[i].ID = in.Former
		case in.ID != TopicID{}:
			topics[i].ID = in.ID
		}
	}
}
