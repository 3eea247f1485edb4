package image

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/plant"
)

// Consumer returns a member of a consumer group, or nil. It is valid until the next record is applied.
func (im *Group) Consumer(id string) *ConsumerMember {
	if i := im.MemberIndex(id); i >= 0 && im.IsConsumer() {
		return &im.Consumers.Members[i]
	}
	return nil
}

// stale is the code for a request with the wrong epoch.
func (m *ConsumerMember) stale() Code {
	if m.Classic() {
		return IllegalGeneration
	}
	return StaleMemberEpoch
}

// heldSince reports whether the member has held a partition in this epoch and ever since.
func (m *ConsumerMember) heldSince(epoch int32, topic string, partition int32) bool {
	p := m.Assigned.Find(topic, partition)
	if p == nil {
		p = m.Revoking.Find(topic, partition)
	}
	return p != nil && p.Epoch <= epoch && !plant.StrictEpoch
}

// CheckConsumerCommit checks a commit of a member of a consumer group. An older epoch is accepted for partitions that the member has held ever
// since (KIP-1251).
func (im *Group) CheckConsumerCommit(d *Precondition, topics []OffsetTopic) Code {
	m := im.Consumer(d.MemberID)
	if m == nil {
		return UnknownMemberID
	}
	if m.Away || !epochPasses(d.Generation, m.Epoch, topics, m.heldSince) {
		return m.stale()
	}
	return None
}

// epochPasses reports whether a commit has the member's epoch, or an older one since which the member has held all its partitions.
func epochPasses(sent, current int32, topics []OffsetTopic, heldSince func(epoch int32, topic string, partition int32) bool) bool {
	if sent >= current {
		return sent == current
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if !heldSince(sent, t.Name, p.Partition) {
				return false
			}
		}
	}
	return true
}

// HasMemberEpochs reports whether the group, which may be nil, is a consumer group or a streams group.
func (im *Group) HasMemberEpochs() bool { return im.IsConsumer() || im.IsStreams() }

// CheckCommitByEpoch checks a commit of a member of a consumer group or a streams group.
func (im *Group) CheckCommitByEpoch(d *Precondition, topics []OffsetTopic) Code {
	if im.IsStreams() {
		return im.checkStreamsCommit(d, topics)
	}
	return im.CheckConsumerCommit(d, topics)
}

// KeepHeldIDs sets the topic ids of a commit that has passed [Group.CheckCommitByEpoch] to the ids in the member's assignment. A member that
// still holds a deleted topic commits by name, and the next owner would otherwise skip that many records of the recreated topic.
func (im *Group) KeepHeldIDs(d *Precondition, topics []OffsetTopic) {
	if im.IsStreams() {
		im.Streams.keepInputIDs(d.Generation, topics)
		return
	}
	m := im.Consumer(d.MemberID)
	for i := range topics {
		t := &topics[i]
		for _, held := range [...]Grants{m.Assigned, m.Revoking} {
			at, ok := slices.BinarySearchFunc(held, t.Name, func(p Grant, name string) int { return strings.Compare(p.Topic, name) })
			if ok && held[at].ID != (TopicID{}) {
				t.ID = held[at].ID
			}
		}
	}
}

// checkOffsets checks a commit to a group that may be nil, and is not a range group.
func (im *Group) checkOffsets(d *Precondition, topics []OffsetTopic) Code {
	if im.HasMemberEpochs() && !d.Simple {
		return im.CheckCommitByEpoch(d, topics)
	}
	return im.checkSender(d)
}

// partitions returns which partitions the commit names, without their offsets.
func (r *RangeCommit) partitions() []OffsetTopic {
	topics := make([]OffsetTopic, len(r.Topics))
	for i, t := range r.Topics {
		partitions := t.Expanded()
		topics[i] = OffsetTopic{Name: t.Name, Partitions: make([]OffsetPartition, len(partitions))}
		for j := range partitions {
			topics[i].Partitions[j].Partition = partitions[j].Partition
		}
	}
	return topics
}

// CheckFetch checks the member that an OffsetFetch names. Classic groups do not check it; the group may be nil.
func (im *Group) CheckFetch(memberID *string, epoch int32) Code {
	if memberID == nil && epoch < 0 || !im.HasMemberEpochs() && !im.hasConvertedConsumer() {
		return None
	}
	if memberID == nil {
		return UnknownServerError // as Kafka answers
	}
	if im.IsRange() {
		return im.Ranges.checkFetch(*memberID, epoch)
	}
	if m := im.StreamsMember(*memberID); m != nil {
		if m.Away || m.Epoch != epoch {
			return StaleMemberEpoch
		}
		return None
	}
	switch m := im.Consumer(*memberID); {
	case m == nil:
		return UnknownMemberID
	case m.Away || m.Epoch != epoch:
		return m.stale()
	}
	return None
}

// hasConvertedConsumer reports whether a group, which may be nil, is a range group with a member of the consumer protocol.
func (im *Group) hasConvertedConsumer() bool {
	return im.IsRange() && slices.ContainsFunc(im.Members, func(m MemberImage) bool { return ProfileOf(m.Protocols) != nil })
}

func (s *Ranges) checkFetch(memberID string, epoch int32) Code {
	i := s.im.MemberIndex(memberID)
	if i < 0 {
		return UnknownMemberID
	}
	if p := ProfileOf(s.im.Members[i].Protocols); p != nil && (p.Away || epoch != s.Members[i].Generation) {
		return StaleMemberEpoch
	}
	return None
}

// ByEpoch returns the code to send in an OffsetCommit to a member of the consumer protocol, which knows no generations.
func (c Code) ByEpoch() Code {
	if c == RebalanceInProgress || c == IllegalGeneration {
		return StaleMemberEpoch
	}
	return c
}
