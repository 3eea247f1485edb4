package image

// OffsetRest advances a group's committed offsets of views past the records of other virtual partitions. A consumer commits the offset
// after its own last record, so its lag would otherwise never return to 0. An offset that is no longer at From is left alone, because a
// client has committed meanwhile.
type OffsetRest struct {
	Group  string
	Topics []RestedTopic
	// Set allows an offset to be lowered, and to be created where From is -1 and the group has other offsets of the topic.
	Set bool
}

// RestedTopic is one topic of an [OffsetRest].
type RestedTopic struct {
	Name       string
	ID         TopicID
	Partitions []RestedPartition
}

// RestedPartition advances one partition, which has no record from the offset From up to To.
type RestedPartition struct {
	Partition   int32
	From, To    int64
	LeaderEpoch int32 // the leader epoch of the batch before To; -1: unknown
}

func (*OffsetRest) record() {}

func (st *State) applyAdvance(r *OffsetRest) Outcome {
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
		offsets, commitTime := im.Topics[at], int64(0)
		for _, p := range t.Partitions {
			switch o := offsets.at(p.Partition); {
			case o != nil && o.slot != absent:
				if o.Offset == p.From && (p.To > p.From || r.Set) {
					o.Offset, o.Epoch, moved = p.To, p.LeaderEpoch, true
				}
			case r.Set && p.From == -1 && p.Partition >= 0:
				if commitTime == 0 { // the new offset expires with the others
					offsets.Each(func(_ int32, o Offset) { commitTime = max(commitTime, o.CommitTime) })
				}
				offsets.grow(int(p.Partition)+1, len(t.Partitions))
				offsets.put(&OffsetPartition{Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, Offset: p.To}, commitTime, -1)
				st.offsets++
				moved = true
			}
		}
	}
	if moved {
		st.markDirty(im)
	}
	return Outcome{Stale: !moved}
}

// PlainOffsets returns the offsets that a group, which may be nil, has of a topic; nil if it has none, or frontiers in their place.
func (im *Group) PlainOffsets(name string, id TopicID) *Offsets {
	if im == nil || im.IsRange() {
		return nil
	}
	if at, ok := im.TopicIndex(name, id); ok {
		return im.Topics[at]
	}
	return nil
}

// OffsetsOf calls f for each offset that groups other than range groups have committed for a topic, in no order.
func (st *State) OffsetsOf(name string, id TopicID, f func(group string, partition int32, offset int64)) {
	for _, im := range st.order {
		if offsets := im.PlainOffsets(name, id); offsets != nil {
			offsets.Each(func(partition int32, o Offset) { f(im.Name, partition, o.Offset) })
		}
	}
}
