package sim

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// subscription is the metadata of a consumer's protocol.
func subscription(topics []string, owned []image.PartitionSet) []byte {
	m := kmsg.ConsumerMemberMetadata{Version: 1, Topics: topics}
	for _, o := range owned {
		m.OwnedPartitions = append(m.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: o.Topic, Partitions: o.Partitions})
	}
	return m.AppendTo(nil)
}

// subscribed reads the metadata of a consumer's protocol.
func subscribed(b []byte) (topics []string, owned []image.PartitionSet) {
	var m kmsg.ConsumerMemberMetadata
	if m.ReadFrom(b) != nil {
		return nil, nil
	}
	for _, o := range m.OwnedPartitions {
		owned = append(owned, image.PartitionSet{Topic: o.Topic, Partitions: o.Partitions})
	}
	return m.Topics, owned
}

// assignmentBytes is what a leader gives to a member.
func assignmentBytes(parts []*partition) []byte {
	m := kmsg.ConsumerMemberAssignment{Version: 0}
	for _, p := range parts {
		n := len(m.Topics)
		if n == 0 || m.Topics[n-1].Topic != p.topic.name {
			m.Topics = append(m.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: p.topic.name})
			n++
		}
		m.Topics[n-1].Partitions = append(m.Topics[n-1].Partitions, p.number)
	}
	return m.AppendTo(nil)
}

// assignedParts reads an assignment of a classic generation; nothing where it is empty.
func assignedParts(b []byte) []image.PartitionSet {
	var m kmsg.ConsumerMemberAssignment
	if len(b) == 0 || m.ReadFrom(b) != nil {
		return nil
	}
	var sets []image.PartitionSet
	for _, t := range m.Topics {
		sets = append(sets, image.PartitionSet{Topic: t.Topic, Partitions: t.Partitions})
	}
	return sets
}
