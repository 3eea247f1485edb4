package image

import "github.com/coordinatord/coordinatord/keyrange"

// OffsetRest advances a group's committed offsets of views past the records of other virtual partitions. A consumer commits the offset
// after its own last record, so its lag would otherwise never return to 0. An offset that is no longer at From is left alone, because a
// client has committed meanwhile.
type OffsetRest struct {
	Group  string
	Topics []RestedTopic
	// Set allows an offset to be lowered, and to be created where From is -1 and the group has other offsets of the topic.
	Set bool
	// Reversible says that each partition has an Advance, which is stored with the offset. It requires Set. A partition whose To is
	// [Advance.Commit] takes its advance back.
	Reversible bool `json:",omitempty"`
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
	LeaderEpoch int32   // the leader epoch of the batch before To; -1: unknown
	Advance     Advance `json:",omitzero"` // only in a reversible record
}

// Advance is stored with an advanced offset, so that any leader can take the advance back.
type Advance struct {
	// Origin is the client's commit. With First it is the offset from which the partition was searched.
	Origin keyrange.Position
	// First says that no client has committed for the partition.
	First bool
	// Evidence is a high watermark that the daemon saw after the search, with the epoch of the leader that reported it. The advance is
	// valid while the log is unchanged below it. The advanced offset would not do: markers beyond it decide which records are aborted.
	Evidence keyrange.Position
	// EvidenceAt is when Evidence held, in Unix milliseconds. A log that has shrunk within a leader epoch reaches the same positions again.
	EvidenceAt int64
}

// Commit returns the offset that the group would have without the advance; -1: none.
func (a Advance) Commit() keyrange.Position {
	if a.First {
		return keyrange.Position{Offset: -1, LeaderEpoch: keyrange.NoLeaderEpoch}
	}
	return a.Origin
}

// Begun reports whether a first offset stands for a commit at its origin: the group's members may not begin there by themselves.
func (a Advance) Begun() bool { return a.First && a.Origin.LeaderEpoch == 0 }

// MarkBegun sets [Advance.Begun]. It uses the origin's leader epoch, which no release reads of a first offset.
func (a *Advance) MarkBegun() { a.Origin.LeaderEpoch = 0 }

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
		offsets, newest := im.Topics[at], int64(0)
		offsets.Each(func(_ int32, o Offset) { newest = max(newest, o.CommitTime) })
		before := offsets.count
		for j := range t.Partitions {
			if p := &t.Partitions[j]; r.applies(offsets, p) {
				offsets.grow(int(p.Partition)+1, len(t.Partitions))
				offsets.move(p, r.Reversible, newest)
				moved = true
			}
		}
		st.offsets += offsets.count - before
		st.dropIfNone(im, offsets)
	}
	if moved {
		st.markDirty(im)
	}
	return Outcome{Stale: !moved}
}

// applies reports whether an offset is still the one for which p was decided.
func (r *OffsetRest) applies(offsets *Offsets, p *RestedPartition) bool {
	o, ok := offsets.Get(p.Partition)
	switch {
	case !ok:
		return r.Set && p.From == -1 && p.Partition >= 0
	case o.Offset != p.From:
		return false
	case !r.Reversible:
		return r.Set || p.To > p.From
	}
	// A client may have committed the advanced offset itself.
	if a := offsets.Advance(o); a != nil {
		return a.Commit() == p.Advance.Commit()
	}
	return keyrange.Position{Offset: o.Offset, LeaderEpoch: o.Epoch} == p.Advance.Commit()
}

// move replaces an offset, and keeps its metadata and times. A new one gets commitTime, so that it expires with the others.
func (o *Offsets) move(p *RestedPartition, reversible bool, commitTime int64) {
	takenBack := reversible && p.To == p.Advance.Commit().Offset
	if takenBack && p.Advance.First {
		o.remove(p.Partition)
		return
	}
	old, ok := o.Get(p.Partition)
	if ok {
		commitTime = old.CommitTime
	}
	metadata, expire := o.Extra(old)
	o.put(&OffsetPartition{Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, Offset: p.To, Metadata: metadata}, commitTime, expire)
	if reversible && !takenBack {
		o.setAdvance(p.Partition, &p.Advance)
	}
}

// Advance returns the advance that has led to an offset; nil if the offset is a client's. The value never changes.
func (o *Offsets) Advance(p Offset) *Advance {
	if p.slot < firstExtra {
		return nil
	}
	return o.extras[p.slot-firstExtra].advance
}

// setAdvance stores a copy of a, which may be nil, with an offset that was just put.
func (o *Offsets) setAdvance(partition int32, a *Advance) {
	if a != nil {
		o.extraOf(o.at(partition)).advance = new(*a)
	}
}

// commit is [Offsets.put] for a client's commit. A repeat of the commit that was advanced keeps the advance: Flink and aiokafka repeat
// their last commit at every interval, and the lag would never stay at 0.
func (o *Offsets) commit(p *OffsetPartition, commitTime, expire int64) (added bool) {
	if len(o.extras) == 0 {
		return o.put(p, commitTime, expire)
	}
	old, _ := o.Get(p.Partition)
	a := o.Advance(old)
	if a == nil || a.First || a.Origin != (keyrange.Position{Offset: p.Offset, LeaderEpoch: p.LeaderEpoch}) {
		return o.put(p, commitTime, expire)
	}
	o.put(&OffsetPartition{Partition: p.Partition, LeaderEpoch: old.Epoch, Offset: old.Offset, Metadata: p.Metadata}, commitTime, expire)
	o.setAdvance(p.Partition, a)
	return false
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
