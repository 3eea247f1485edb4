package image

// applyViewUpdate has each group go on in the new partitions of a view where it can have missed nothing; what it has committed of a topic that
// was deleted says nothing about the next one of the name, and goes. No such group had members when the record was proposed, and one that has
// formed since has not been told an offset yet: its generation comes later in the log.
func (st *State) applyViewUpdate(r *ViewUpdate) Outcome {
	st.unstageTopic(r.Name, r.From)
	carried := 0
	for _, im := range st.order {
		if at, ok := im.TopicIndex(r.Name, r.From); ok {
			carried += st.carryOver(im, im.Topics[at], r)
		}
	}
	if t := st.topics[r.Name]; t != nil && t.Known {
		st.applyTopicUpsert(&TopicUpsert{Name: r.Name, ID: r.ID, Partitions: r.Size})
	}
	return Outcome{Removed: carried}
}

// carryOver replaces, or removes, the offsets of one group and returns how many there were.
func (st *State) carryOver(im *Group, from *Offsets, r *ViewUpdate) int {
	count := from.count
	if r.Starts != nil {
		st.divideOffsets(im, from, r)
	}
	st.offsets -= count
	from.count = 0
	st.dropIfNone(im, from)
	im.dropFrontiers(r.Name, r.From)
	st.touch(im)
	return count
}

// divideOffsets gives a group offsets in the partitions that a view has after its topic has grown.
func (st *State) divideOffsets(im *Group, from *Offsets, r *ViewUpdate) {
	// The records of a partition of the topic were spread over those of the view whose numbers leave it as the remainder, and are spread anew.
	least := make([]OffsetPartition, len(r.Starts))
	have, newest := make([]int32, len(r.Starts)), int64(0)
	from.Each(func(partition int32, p Offset) {
		at := partition % r.Partitions
		if have[at]++; have[at] == 1 || p.Offset < least[at].Offset {
			metadata, _ := from.Extra(p)
			least[at] = OffsetPartition{LeaderEpoch: p.Epoch, Offset: p.Offset, Metadata: metadata}
		}
		newest = max(newest, p.CommitTime)
	})
	factor := r.Size / int32(len(r.Starts))
	to := st.offsetsOf(im, r.Name, r.ID)
	to.grow(int(r.Size), int(r.Size))
	for partition := range r.Size {
		at := partition % int32(len(r.Starts))
		next := least[at]
		switch {
		case at < r.Partitions && have[at] == 0:
			continue // as before, nothing is committed that concerns it
		case have[at] < factor, next.Offset < r.Starts[at]:
			next = OffsetPartition{LeaderEpoch: -1, Offset: r.Starts[at]} // one that had some of the records has none, or they are gone
		}
		next.Partition = partition
		if to.put(&next, newest, -1) {
			st.offsets++
		}
	}
	st.dropIfNone(im, to)
}
