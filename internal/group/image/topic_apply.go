package image

func (st *State) applyTopicUpsert(r *TopicUpsert) {
	st.topicChanges++
	t := st.topicNamed(r.Name)
	t.Known = true
	t.ID = r.ID
	t.Partitions = r.Partitions
	st.dirtyTopics = append(st.dirtyTopics, t.Name)
	st.adoptStaged(t)
	if r.ID == (TopicID{}) || st.withoutID == 0 {
		return
	}
	for _, im := range st.order {
		st.adoptID(im, t)
	}
}

// adoptID moves the offsets that a group committed before the topic's id was known to that id.
func (st *State) adoptID(im *Group, t *Topic) {
	at, ok := im.TopicIndex(t.Name, TopicID{})
	if !ok {
		return
	}
	from, to := im.Topics[at], st.offsetsOf(im, t.Name, t.ID)
	to.grow(len(from.dense), from.count)
	from.Each(func(partition int32, p Offset) {
		if _, ok := to.Get(partition); ok {
			st.offsets--
			im.dropFrontier(t.Name, TopicID{}, partition)
			return
		}
		im.moveFrontier(t.Name, partition, t.ID)
		metadata, expire := from.Extra(p)
		to.put(&OffsetPartition{Partition: partition, LeaderEpoch: p.Epoch, Offset: p.Offset, Metadata: metadata}, p.CommitTime, expire)
	})
	from.count = 0
	st.dropIfNone(im, from)
	st.markDirty(im)
}

func (st *State) applyTopicDrop(r *TopicDrop) Outcome {
	st.unstageTopic(r.Name, r.ID)
	removed := 0
	for _, im := range st.order {
		if at, ok := im.TopicIndex(r.Name, r.ID); ok {
			o := im.Topics[at]
			removed += o.count
			o.count = 0
			st.dropIfNone(im, o)
			im.dropFrontiers(r.Name, r.ID)
			st.markDirty(im)
		}
	}
	st.offsets -= removed
	st.topicChanges++
	if t := st.topics[r.Name]; t != nil && t.Known && t.ID == r.ID {
		t.Known = false
		t.ID = TopicID{}
		t.Partitions = 0
		st.dirtyTopics = append(st.dirtyTopics, t.Name)
		st.forgetTopic(t)
	}
	return Outcome{Removed: removed}
}
