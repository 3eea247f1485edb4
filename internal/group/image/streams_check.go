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

// checkStreamsCommit checks a commit of a member of a streams group. A partition belongs to the active task of the sub-topology that reads its
// topic, and an older epoch is accepted if the member has held that task ever since.
func (im *Group) checkStreamsCommit(d *Precondition, topics []OffsetTopic) Code {
	m := im.StreamsMember(d.MemberID)
	switch {
	case m == nil:
		return UnknownMemberID
	case m.Away:
		return StaleMemberEpoch
	case d.Generation == m.Epoch, plant.FormerOwnerCommit:
		return None
	}
	active := m.ActiveTasks()
	if !epochPasses(d.Generation, m.Epoch, topics, func(epoch int32, topic string, partition int32) bool {
		i, ok := im.Streams.taskOf(active, topic, partition)
		return ok && m.Since[i] <= epoch
	}) {
		return StaleMemberEpoch
	}
	return None
}

// CheckTxnByEpoch is [Group.CheckCommitByEpoch] for a TxnOffsetCommit. A member of a streams group must also hold the task of each input, even in
// its present epoch: a client may start a task after a report that looked like its revocation, and two members would commit its results.
// A plain commit passes then, because a refusal takes no result back.
func (im *Group) CheckTxnByEpoch(d *Precondition, topics []OffsetTopic) Code {
	if code := im.CheckCommitByEpoch(d, topics); code != None || !im.IsStreams() || plant.FormerOwnerCommit {
		return code
	}
	s, active := im.Streams, im.StreamsMember(d.MemberID).ActiveTasks()
	for _, t := range topics {
		for _, p := range t.Partitions {
			if _, ok := s.taskOf(active, t.Name, p.Partition); !ok && s.readers[t.Name] != nil {
				return StaleMemberEpoch
			}
		}
	}
	return None
}

// taskOf returns the index in a set of the task that reads a partition, and false if the set has none.
func (s *Streams) taskOf(set tasks.Set, topic string, partition int32) (int, bool) {
	for _, subtopology := range s.readers[topic] {
		if i, ok := set.Index(tasks.ID{Subtopology: subtopology, Partition: partition}); ok {
			return i, true
		}
	}
	return 0, false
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
