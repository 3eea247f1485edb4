package image

// OffsetRest moves committed offsets of a group on, over what the logs hold for others. An offset that is not at From any more stays as it
// is: somebody has committed meanwhile. Who consumes a view commits the offset behind the last record of its own, so without this its
// lag would grow with the records of others, and never come back to 0.
type OffsetRest struct {
	Group  string
	Topics []RestedTopic
}

// RestedTopic is one topic of an [OffsetRest].
type RestedTopic struct {
	Name       string
	ID         TopicID
	Partitions []RestedPartition
}

// RestedPartition says that there is nothing for a partition from the offset From up to To.
type RestedPartition struct {
	Partition   int32
	From, To    int64
	LeaderEpoch int32 // of the leader that has told so; -1: unknown
}

func (*OffsetRest) record() {}

func (st *State) applyRest(r *OffsetRest) Outcome {
	im := st.groups[r.Group]
	if im == nil || im.IsRange() {
		return Outcome{Code: GroupIDNotFound, Stale: true}
	}
	moved := false
	for i := range r.Topics {
		t := &r.Topics[i]
		at, ok := im.TopicIndex(t.Name, t.ID)
		if !ok {
			continue
		}
		for _, p := range t.Partitions {
			if o := im.Topics[at].at(p.Partition); o != nil && o.slot != absent && o.Offset == p.From && p.To > p.From {
				o.Offset, o.Epoch = p.To, p.LeaderEpoch
				moved = true
			}
		}
	}
	if moved {
		st.touch(im)
	}
	return Outcome{Stale: !moved}
}

// OffsetsOf calls f for each offset that classic groups have committed for a topic, in no order.
func (st *State) OffsetsOf(name string, id TopicID, f func(group string, partition int32, offset int64)) {
	for _, im := range st.groups { // the order is not seen: each offset is looked at alone
		if im.IsRange() {
			continue
		}
		if at, ok := im.TopicIndex(name, id); ok {
			im.Topics[at].Each(func(partition int32, o Offset) { f(im.Name, partition, o.Offset) })
		}
	}
}
