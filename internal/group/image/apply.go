package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/build"
)

// Apply is [State.ApplyAt] with the next index. It is for records without a log index, such as those of the materialised copy.
func (st *State) Apply(r Record) Outcome { return st.ApplyAt(st.index+1, r) }

// ApplyAt applies a record of the log entry with this index. It is total, deterministic, and the same on every node. It retains none of the
// record's memory. An entry may hold several records.
func (st *State) ApplyAt(index uint64, r Record) Outcome {
	st.index = max(st.index, index)
	var o Outcome
	switch r := r.(type) {
	case *OffsetCommit:
		o = st.applyCommit(r)
	case *OffsetDelete:
		o = st.applyOffsetDelete(r)
		st.trimLaneTrust(r.Group)
	case *GroupMeta:
		o = st.followMembers(r.Group, r.StateTime, func() Outcome { return st.applyMeta(r) })
		st.trimLaneTrust(r.Group)
	case *GroupDelete:
		o = st.applyGroupDelete(r)
		st.trimLaneTrust(r.Group)
	case *Home:
		o = st.applyHome(r)
	case *ScaledApp:
		o = st.applyScaledApp(r)
	case *Link:
		o = st.applyLink(r)
	case *OffsetAdopt:
		o = st.applyAdopt(r)
	case *TopicUpsert:
		st.applyTopicUpsert(r)
		st.dropOutdatedLaneTable(r.Name)
	case *TopicDrop:
		o = st.applyTopicDrop(r)
		st.dropOutdatedLaneTable(r.Name)
	case *LaneTable:
		o = st.applyLaneTable(r.Table)
	case *LaneDiff:
		o = st.applyLaneDiff(r.Diff)
	case *LaneSwitch:
		st.applyLaneSwitch(r)
		st.trimLaneTrust(r.Group)
	case *LaneTrust:
		st.applyLaneTrust(r)
	case *ParkUpdate:
		o = st.applyParkUpdate(r)
	case *LaneOrder:
		o = st.applyLaneOrder(r)
	case *LaneLevel:
		o = st.applyLaneLevel(r)
	case *PositionUpdate:
		o = st.applyPositionUpdate(r)
	case *PauseUpdate:
		o = st.applyPauseUpdate(r)
	case *ViewStarts:
		o = st.applyViewStarts(r)
	case *ViewUpdate:
		o = st.applyViewUpdate(r)
	case *ViewGrowth:
		st.applyViewGrowth(r)
	case *RangeUpdate:
		o = st.followMembers(r.Group, r.Time, func() Outcome { return st.applyRangeUpdate(index, r) })
		st.trimLaneTrust(r.Group)
	case *ConsumerUpdate:
		o = st.followMembers(r.Group, r.Time, func() Outcome { return st.applyConsumerUpdate(r) })
		st.trimLaneTrust(r.Group)
	case *StreamsUpdate:
		o = st.followMembers(r.Group, r.Time, func() Outcome { return st.applyStreamsUpdate(r) })
	case *RangeCommit:
		o = st.applyRangeCommit(r)
	case *OffsetRest:
		o = st.applyAdvance(r)
	case *TxnStage:
		o = st.applyTxnStage(r)
	case *TxnEnd:
		st.applyTxnEnd(r)
	case *GroupImage:
		st.applyImage(r)
	}
	if build.Invariants {
		st.mustHold()
	}
	return o
}

func (st *State) applyMeta(r *GroupMeta) Outcome {
	sequence := uint64(0)
	if im := st.groups[r.Group]; im != nil {
		sequence = im.Sequence
	}
	if r.Sequence != sequence+1 {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	im := st.imageOf(r.Group)
	if im.IsRange() {
		im.Ranges.deactivate()
	}
	if im.IsConsumer() || r.Generation != im.Generation {
		im.Consumers = nil
	}
	im.Streams = nil
	st.setMeta(im, r)
	st.markDirty(im)
	return Outcome{}
}

// setMeta copies a GroupMeta into an image. Unchanged fields of members keep their memory.
func (st *State) setMeta(im *Group, r *GroupMeta) {
	members := make([]MemberImage, len(r.Members))
	for i := range r.Members {
		from, old := &r.Members[i], (*MemberImage)(nil)
		if j := im.MemberIndex(from.MemberID); j >= 0 {
			old = &im.Members[j]
		}
		members[i] = cloneMember(from, old)
	}
	st.members += len(members) - len(im.Members)
	im.setMembers(members)
	im.Sequence = r.Sequence
	im.Phase = r.Phase
	im.Generation = r.Generation
	im.StateTime = r.StateTime
	im.ProtocolType = keepString(im.ProtocolType, r.ProtocolType)
	im.Protocol = keepString(im.Protocol, r.Protocol)
	im.Leader = keepString(im.Leader, r.Leader)
}

func (st *State) applyGroupDelete(r *GroupDelete) Outcome {
	im := st.groups[r.Group]
	switch {
	case im == nil:
		return Outcome{Code: GroupIDNotFound, Stale: true}
	case len(im.Members) > 0:
		return Outcome{Code: NonEmptyGroup, Stale: true}
	}
	st.markDeleted(im.Name)
	return Outcome{Removed: st.dropImage(im)}
}

func (st *State) applyImage(r *GroupImage) {
	if im := st.groups[r.Meta.Group]; im != nil {
		st.dropImage(im)
	}
	im := st.imageOf(r.Meta.Group)
	st.setMeta(im, &r.Meta)
	for i := range r.Topics {
		t := &r.Topics[i]
		if len(t.Partitions) == 0 {
			continue
		}
		o := st.offsetsOf(im, t.Name, t.ID)
		top := int32(-1)
		for j := range t.Partitions {
			top = max(top, t.Partitions[j].Partition)
		}
		o.grow(int(top)+1, len(t.Partitions))
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if p.Partition >= 0 && o.put(&p.OffsetPartition, p.CommitTime, p.ExpireTime) {
				o.setAdvance(p.Partition, p.Advance)
				st.offsets++
			}
		}
		st.dropIfNone(im, o)
	}
	if r.Shared != nil {
		st.restoreRanges(im, r.Shared, r.Meta.StateTime)
	}
	if r.Consumers != nil {
		st.restoreConsumers(im, r.Consumers)
	}
	if r.Streams != nil {
		st.restoreStreams(im, r.Streams)
	}
	im.Skips = slices.Clone(r.Skips)
	im.setPositions(r.Positions)
	im.setViewStarts(r.ViewStarts)
	im.Order = r.Order.Clone()
	im.Pause, im.ResetFence, im.Reset = r.Pause.clone(), r.ResetFence, r.Reset.clone()
	for i := range r.Staged {
		st.addStaged(im, r.Staged[i].Clone())
	}
}

// checkSender checks a commit's member and generation against the group, which may be nil.
func (im *Group) checkSender(d *Precondition) Code {
	if im == nil {
		if d.Simple {
			return None
		}
		return GroupIDNotFound
	}
	if d.Simple {
		if len(im.Members) > 0 {
			return UnknownMemberID
		}
		return None
	}
	if len(im.Members) == 0 && (d.MemberID != "" || d.InstanceID != nil || d.Generation != im.Generation) {
		return UnknownMemberID // while the first generation forms, its members may still commit with the generation before
	}
	if d.MemberID != "" || d.InstanceID != nil {
		i := im.MemberIndex(d.MemberID)
		if d.InstanceID != nil && (i < 0 || im.Members[i].InstanceID == nil || *im.Members[i].InstanceID != *d.InstanceID) {
			if im.InstanceIndex(*d.InstanceID) >= 0 {
				return FencedInstanceID
			}
			return UnknownMemberID
		}
		if i < 0 {
			return UnknownMemberID
		}
	}
	if d.Generation != im.Generation {
		return IllegalGeneration
	}
	return None
}

func (st *State) applyCommit(r *OffsetCommit) Outcome {
	im := st.groups[r.Group]
	switch code := im.checkOffsets(&r.Precondition, r.Topics); {
	case im.takesReset(&r.Precondition):
		if im.IsRange() {
			return st.resetRanges(im, r)
		}
		st.markReset(im, r)
		im.ResetFence = allGenerations
	case im.IsRange():
		return st.applyCommitToRanges(im, r)
	case code != None:
		return Outcome{Code: code, Stale: true}
	case im.undoesReset(&r.Precondition):
		return Outcome{}
	case im != nil && im.Reset != nil && !r.Reset:
		screened := *r
		screened.Topics = st.screenCommit(im, r.Precondition.MemberID, r.CommitTime, r.Topics)
		r = &screened
	}
	if im == nil {
		im = st.imageOf(r.Group)
	}
	if im.Staged != nil {
		im.overtakeOffsets(r.Topics...)
	}
	refused := false
	for i := range r.Topics {
		t := &r.Topics[i]
		if r.Reset {
			t = st.resetBesideParks(im, t, r.CommitTime)
		}
		if !st.putTopic(im, t, r.CommitTime, r.ExpireTime, r.Precondition.Simple || r.Reset) {
			refused = true
		}
	}
	st.markDirty(im)
	if refused {
		return Outcome{Partitions: negativeCodes(r.Topics)}
	}
	return Outcome{}
}

// putTopic stores the offsets of one topic, and reports whether all partition numbers are valid. With rewind, frontiers left from an
// earlier range group are reset to the offset, even if they are ahead.
func (st *State) putTopic(im *Group, t *OffsetTopic, commitTime, expire int64, rewind bool) bool {
	top := int32(-1)
	for i := range t.Partitions {
		top = max(top, t.Partitions[i].Partition)
	}
	if top < 0 {
		return len(t.Partitions) == 0
	}
	id := st.PresentID(t.Name, t.ID)
	o := st.offsetsOf(im, t.Name, id)
	o.grow(int(top)+1, len(t.Partitions))
	valid := true
	for i := range t.Partitions {
		p := &t.Partitions[i]
		switch {
		case p.Partition < 0:
			valid = false
		case o.commit(p, commitTime, expire):
			st.offsets++
		}
	}
	if im.Ranges != nil && len(im.Ranges.Partitions) > 0 {
		for i := range t.Partitions {
			im.Ranges.raiseLeftFrontier(t.Name, id, &t.Partitions[i], commitTime, rewind)
		}
	}
	if st.withoutID > 0 && id != (TopicID{}) {
		st.supersede(im, t)
	}
	return valid
}

// supersede removes the offsets that were committed before the topic's id was known.
func (st *State) supersede(im *Group, t *OffsetTopic) {
	at, ok := im.TopicIndex(t.Name, TopicID{})
	if !ok {
		return
	}
	o := im.Topics[at]
	for i := range t.Partitions {
		if o.remove(t.Partitions[i].Partition) {
			st.offsets--
		}
		im.dropFrontier(t.Name, TopicID{}, t.Partitions[i].Partition)
	}
	st.dropIfNone(im, o)
}

func negativeCodes(topics []OffsetTopic) []Code {
	var codes []Code
	for i := range topics {
		for _, p := range topics[i].Partitions {
			if p.Partition < 0 {
				codes = append(codes, UnknownTopicOrPartition)
			} else {
				codes = append(codes, None)
			}
		}
	}
	return codes
}

// offsetsOf returns a group's offsets of a topic, and creates them if they are missing.
func (st *State) offsetsOf(im *Group, name string, id TopicID) *Offsets {
	at, ok := im.TopicIndex(name, id)
	if ok {
		return im.Topics[at]
	}
	t := st.topicNamed(name)
	st.hold(t, id)
	o := &Offsets{Topic: t, ID: id}
	im.Topics = slices.Insert(im.Topics, at, o)
	return o
}

// dropIfNone removes a topic from a group if it has no offset left.
func (st *State) dropIfNone(im *Group, o *Offsets) {
	if o.count > 0 {
		return
	}
	at, _ := im.TopicIndex(o.Topic.Name, o.ID)
	im.Topics = slices.Delete(im.Topics, at, at+1)
	st.release(o.Topic, o.ID)
}

func (st *State) applyOffsetDelete(r *OffsetDelete) Outcome {
	im := st.groups[r.Group]
	if im == nil {
		return Outcome{Code: GroupIDNotFound, Stale: true}
	}
	if r.Expired && (im.HasParks() || im.IsPaused()) { // the key was parked, or the group paused, while the record was in flight
		return Outcome{}
	}
	if !r.Expired {
		st.unstagePartitions(im, r.Topics)
	}
	removed, unstable := 0, im.Unstable()
	for i := range r.Topics {
		for _, o := range slices.Clone(im.OffsetsNamed(r.Topics[i].Topic)) {
			for _, partition := range r.Topics[i].Partitions {
				if p, ok := o.Get(partition); !ok || r.Expired && p.CommitTime > r.Before || unstable(o.Topic.Name, partition) {
					continue
				}
				o.remove(partition)
				im.dropFrontier(o.Topic.Name, o.ID, partition)
				removed++
			}
			st.dropIfNone(im, o)
		}
	}
	st.offsets -= removed
	if removed > 0 {
		st.markDirty(im)
	}
	if removed > 0 && !r.Expired {
		st.markDeleted(im.Name)
	}
	if r.DropEmpty && len(im.Members) == 0 && len(im.Topics) == 0 && im.Staged == nil && !im.IsPaused() {
		st.dropImage(im)
	}
	return Outcome{Removed: removed}
}
