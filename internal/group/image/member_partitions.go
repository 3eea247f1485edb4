package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// IsWorker reports whether the member with an index in Members takes key ranges by the workers' protocol.
func (im *Group) IsWorker(member int) bool { return im.IsRange() && !im.Ranges.Members[member].Plain }

// EachHeld visits the partitions that the members of a group of any kind hold, once for each part. member is an index in Members. number
// is that under which it fetches the part, which for a lane is not the partition's.
func (st *State) EachHeld(im *Group, visit func(member int, topic string, partition, number int32)) {
	if im.IsRange() {
		st.eachHeldRange(im, visit)
		return
	}
	for i := 0; Consumes(im.ProtocolType) && i < len(im.Members); i++ {
		for _, set := range im.wholePartitions(i) {
			for _, partition := range set.Partitions {
				visit(i, set.Topic, partition, partition)
			}
		}
	}
}

func (im *Group) wholePartitions(member int) (sets []consumerproto.PartitionSet) {
	switch {
	case im.IsConsumer():
		return im.Consumers.Members[member].Held().Sets()
	case im.IsStreams():
		active := im.Streams.Members[member].ActiveTasks()
		for _, topic := range im.Streams.Topology.Inputs() {
			set := consumerproto.PartitionSet{Topic: topic}
			for _, task := range active {
				if slices.Contains(im.Streams.readers[topic], task.Subtopology) {
					set.Partitions = append(set.Partitions, task.Partition)
				}
			}
			sets = append(sets, set)
		}
		return sets
	}
	sets, _ = consumerproto.ReadAssignment(im.Members[member].Assignment) // its member cannot read a malformed one either
	return sets
}

func (st *State) eachHeldRange(im *Group, visit func(member int, topic string, partition, number int32)) {
	numbers := make(map[TopicID]map[lane.Lane]int32)
	for _, p := range im.Ranges.Partitions {
		if table := st.LaneTable(p.Topic); table != nil && table.ID == p.ID && numbers[p.ID] == nil {
			numbers[p.ID] = table.Numbers(im.Name, im.Order)
		}
		for piece := range p.Cut() {
			for _, owner := range p.Owners.In(piece) {
				number, isLane := numbers[p.ID][lane.Lane{Partition: p.Partition, Range: piece}]
				if !isLane || !im.Ranges.IsPlain(owner.Worker) {
					number = p.Partition
				}
				if holder, held := im.Ranges.Holders[owner.Worker]; held {
					visit(int(holder.Member), p.Topic, p.Partition, number)
				}
			}
		}
	}
}
