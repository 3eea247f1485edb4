package image

import "github.com/coordinatord/coordinatord/internal/view"

// ViewUpdate says that a view was renumbered after its topic grew, or was bound to a recreated topic. Renumbering moves records to other
// partitions, and the groups' offsets move with the records.
type ViewUpdate struct {
	Name       string
	From, ID   TopicID // the view's id before and after the update
	Size       int32   // how many partitions the view has now
	Partitions int32   // how many the topic had when the view got the id From
	Starts     []int64 // log start offsets of the topic's current partitions; nil: the topic was recreated

	growths []view.Growth // the view's growths before the update
}

// ViewGrowth says that a view has got more partitions, because its topic has.
type ViewGrowth struct {
	Name        string
	ID          TopicID
	First, Size int32   // the new partitions are those from First up to Size
	Starts      []int64 // log start offsets of the new real partitions, which the new partitions map to round-robin; at least one
}

func (*ViewUpdate) record() {}
func (*ViewGrowth) record() {}

// decodeViews decodes a record of views into its effect on groups.
func decodeViews(b []byte) (Record, error) {
	im, err := view.Decode(b)
	if err != nil {
		return nil, err
	}
	if g := im.Grown; g != nil {
		v := im.Named(g.Name)
		return &ViewGrowth{Name: v.Name, ID: v.ID, First: v.Growths[len(v.Growths)-1].First, Size: v.Size(), Starts: g.Starts}, nil
	}
	u, v := im.Update, im.Named(im.Update.Name)
	return &ViewUpdate{Name: v.Name, From: u.ID, ID: v.ID, Size: v.Size(), Partitions: u.Partitions, Starts: u.Starts, growths: u.Growths}, nil
}

// applyViewGrowth commits the log start in the new partitions for each group that reads the view. Producers write there before a consumer
// discovers them, so that one with auto.offset.reset=latest would skip records.
func (st *State) applyViewGrowth(r *ViewGrowth) {
	for _, im := range st.order {
		commitTime, reads := im.lastRead(r.Name, r.ID)
		if !reads {
			continue
		}
		o := st.offsetsOf(im, r.Name, r.ID)
		o.grow(int(r.Size), int(r.Size-r.First))
		for partition := r.First; partition < r.Size; partition++ {
			if _, has := o.Get(partition); !has {
				start := r.Starts[int(partition-r.First)%len(r.Starts)]
				o.put(&OffsetPartition{Partition: partition, LeaderEpoch: -1, Offset: start}, commitTime, -1)
				st.offsets++
			}
		}
		st.markDirty(im)
	}
}

// lastRead reports whether a group has offsets of a topic, also in an open transaction, or members that subscribe to it. The time is that
// of the last of these commits, if any: a later one would keep the offsets of a stopped group from expiring, and make the mirror treat it
// as active.
func (im *Group) lastRead(name string, id TopicID) (commitTime int64, reads bool) {
	if at, ok := im.TopicIndex(name, id); ok {
		reads = true
		im.Topics[at].Each(func(_ int32, o Offset) { commitTime = max(commitTime, o.CommitTime) })
	}
	for _, staged := range im.Staged {
		for i := range staged.Partitions {
			if p := &staged.Partitions[i]; p.Topic == name && p.ID == id {
				commitTime, reads = max(commitTime, staged.Time), true
			}
		}
	}
	if reads || im.IsRange() {
		return commitTime, reads
	}
	subscribed := im.Subscribed()
	return im.StateTime, !subscribed.Unknown && subscribed.Has(name)
}

// applyViewUpdate moves each group to offsets in the view's new partitions that skip no record, or drops its offsets if the topic was
// recreated. No such group had members when the record was proposed. A group that has formed since has not fetched an offset yet, because its
// generation comes later in the log.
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
	st.markDirty(im)
	return count
}

// divideOffsets gives a group offsets in the partitions that a view has after it is renumbered. The records of a real partition are
// redistributed, so each of its virtual partitions gets the lowest of their offsets, unless its rule stays the same.
func (st *State) divideOffsets(im *Group, from *Offsets, r *ViewUpdate) {
	now := view.View{Partitions: int32(len(r.Starts)), Factor: r.Size / int32(len(r.Starts))}
	before := view.View{Partitions: r.Partitions, Factor: now.Factor, Growths: r.growths}
	newest := int64(0)
	from.Each(func(_ int32, p Offset) { newest = max(newest, p.CommitTime) })
	begins := view.Begins(&before, &now, r.Starts, func(partition int32) int64 {
		if p, ok := from.Get(partition); ok {
			return max(p.Offset, 0)
		}
		return -1
	})
	to := st.offsetsOf(im, r.Name, r.ID)
	to.grow(int(r.Size), int(r.Size))
	for partition, b := range begins {
		if b.Offset < 0 {
			continue // none of its source partitions had an offset
		}
		realPartition := now.Real(int32(partition))
		next := OffsetPartition{Partition: int32(partition), LeaderEpoch: -1, Offset: r.Starts[realPartition]}
		var advance *Advance
		if p, ok := from.Get(b.From); ok && p.Offset >= next.Offset {
			next.LeaderEpoch, next.Offset = p.Epoch, p.Offset
			next.Metadata, _ = from.Extra(p)
			// Under another rule this is the lowest offset of the real partition: the group has processed all records before it.
			if before.RuleOf(realPartition) == now.RuleOf(realPartition) {
				advance = from.Advance(p)
			}
		}
		if to.put(&next, newest, -1) {
			to.setAdvance(next.Partition, advance)
			st.offsets++
		}
	}
	st.dropIfNone(im, to)
}
