// Package whole restricts the assignment of a classic group's leader, which may have been shown lanes, to whole partitions. It is pure.
package whole

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// Member is a member's part of a generation, in the bytes of the consumer protocol.
type Member struct {
	Subscription []byte // under the group's protocol; may be nil
	Assignment   []byte
}

// Restrict removes the numbers of lanes and blanks, and returns how many. It replaces assignments, and changes none of their bytes.
// limit returns the real partition count of a topic that the leader may have seen with lanes, given one member's numbers. balanced says
// that the remaining partitions were divided anew, since they may all be with one member.
func Restrict(protocol string, members []Member, limit func(topic string, numbers []int32) (int32, bool)) (removed int, balanced bool) {
	assigned := make([][]consumerproto.PartitionSet, len(members))
	limits := make(map[string]int32)
	var hasUserData, damaged bool
	for i := range members {
		var readable bool
		assigned[i], readable = consumerproto.ReadAssignment(members[i].Assignment)
		damaged = damaged || !readable
		hasUserData = hasUserData || consumerproto.HasUserData(members[i].Assignment)
		for _, set := range assigned[i] {
			if count, limited := limit(set.Topic, set.Partitions); limited {
				limits[set.Topic] = count
			}
		}
	}
	kept, removed := realPartitions(assigned, limits)
	if removed == 0 {
		return 0, false
	}
	divided := newDivision(protocol, members, assigned, limits).balance(hasUserData)
	if divided != nil && !damaged {
		kept = divided
	}
	for i := range members {
		if len(members[i].Assignment) == 0 {
			members[i].Assignment = consumerproto.EncodeAssignment(nil)
		}
		if len(assigned[i])+len(kept[i]) > 0 {
			members[i].Assignment = consumerproto.ReplacePartitions(members[i].Assignment, kept[i])
		}
	}
	return removed, divided != nil
}

// realPartitions returns a copy of the members' partitions without the numbers from the limits of their topics on.
func realPartitions(assigned [][]consumerproto.PartitionSet, limits map[string]int32) (kept [][]consumerproto.PartitionSet, removed int) {
	kept = make([][]consumerproto.PartitionSet, len(assigned))
	for i, sets := range assigned {
		for _, set := range sets {
			if limit, limited := limits[set.Topic]; limited {
				count := len(set.Partitions)
				set.Partitions = slices.DeleteFunc(slices.Clone(set.Partitions), func(p int32) bool { return p >= limit })
				removed += count - len(set.Partitions)
			}
			if len(set.Partitions) > 0 {
				kept[i] = append(kept[i], set)
			}
		}
	}
	return kept, removed
}
