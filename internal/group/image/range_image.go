package image

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Ranges is the replicated state that a range group adds to a classic one. When the group becomes classic again it stays, inactive, with
// the frontiers of several steps and the counters that must never repeat.
type Ranges struct {
	im         *Group
	active     bool
	Generation int32                      // the highest generation given to a member so far
	clock      keyrange.Lease             // the newest lease that was given
	NextWorker keyrange.Worker            // the lowest number that no worker ever had; 0 is as good as 1
	Members    []RangeMember              // parallel to Group.Members, which holds the fields of RangeMember.Member
	Holders    map[keyrange.Worker]Holder // worker number → its member, and its index there
	Partitions []*PartitionImage          // by topic, id and partition

	parkChanges uint64
}

// Holder locates a worker: indexes of Ranges.Members and of the member's Workers.
type Holder struct{ Member, Worker int32 }

// Epoch returns the group's epoch as frames carry it: the newest lease that was given.
func (s *Ranges) Epoch() keyrange.Lease { return s.clock }

// Partition returns a partition that has a frontier, or nil.
func (s *Ranges) Partition(topic string, id TopicID, partition int32) *PartitionImage {
	if i, ok := s.search(topic, id, partition); ok {
		return s.Partitions[i]
	}
	return nil
}

// findNear is Partition for callers that go through partitions in order. It tries the index *next first, and advances it.
func (s *Ranges) findNear(next *int, topic string, id *TopicID, partition int32) *PartitionImage {
	if i := *next; i < len(s.Partitions) {
		if p := s.Partitions[i]; p.Partition == partition && p.ID == *id && p.Topic == topic {
			*next = i + 1
			return p
		}
	}
	i, ok := s.search(topic, *id, partition)
	if !ok {
		return nil
	}
	*next = i + 1
	return s.Partitions[i]
}

// search returns where a partition is, or would be.
func (s *Ranges) search(topic string, id TopicID, partition int32) (int, bool) {
	// The partitions of a group's first topic usually lie at their numbers.
	if i := int(partition); i >= 0 && i < len(s.Partitions) && comparePartition(s.Partitions[i], topic, id, partition) == 0 {
		return i, true
	}
	low, high := 0, len(s.Partitions)
	for low < high {
		mid := int(uint(low+high) >> 1)
		c := comparePartition(s.Partitions[mid], topic, id, partition)
		if c == 0 {
			return mid, true
		}
		if c < 0 {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low, false
}

func comparePartition(p *PartitionImage, topic string, id TopicID, partition int32) int {
	if p.Topic != topic {
		return strings.Compare(p.Topic, topic)
	}
	if p.ID != id {
		return slices.Compare(p.ID[:], id[:])
	}
	return cmp.Compare(p.Partition, partition)
}

// Member returns a member of an active group, or nil. It is valid until the next record is applied.
func (s *Ranges) Member(id string) *RangeMember { return s.MemberAt(s.im.MemberIndex(id)) }

// MemberAt returns a member by the index that [Group.MemberIndex] returns for its id; nil for -1.
func (s *Ranges) MemberAt(i int) *RangeMember {
	if i < 0 || i >= len(s.Members) {
		return nil
	}
	return &s.Members[i]
}

// index rebuilds Holders.
func (s *Ranges) index() {
	s.Holders = make(map[keyrange.Worker]Holder, len(s.Members))
	for i := range s.Members {
		for j := range s.Members[i].Workers {
			s.Holders[s.Members[i].Workers[j].Number] = Holder{int32(i), int32(j)}
		}
	}
}
