package image

import (
	"encoding/binary"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/keyrange"
)

// LaneLevel raises the lanes of a stopped group's partition to the foremost one, since none has a record below that. It is no commit, and
// keeps the time of the last one. It is stale unless it equals [Group.LevelRecord].
type LaneLevel struct {
	Group     string
	Sequence  uint64 // of the group, which it does not raise
	Topic     string
	ID        TopicID
	Partition int32
	From      []int64 // the offset of each lane of the cut
	To        int64
}

func (*LaneLevel) record() {}

// LevelRecord returns the record that would level a partition. It returns nil unless the partition has uneven lanes and no parks, and the
// group has neither members nor open transactions. p may be nil.
func (im *Group) LevelRecord(p *PartitionImage) *LaneLevel {
	if p == nil || p.Lanes == nil || p.Spread() == 0 || p.HasParks() || im.Uncommitted(p) || len(im.Members) > 0 || len(im.Staged) > 0 {
		return nil
	}
	high, _ := p.Frontier.High(keyrange.Whole())
	r := &LaneLevel{Group: im.Name, Sequence: im.Sequence, Topic: p.Topic, ID: p.ID, Partition: p.Partition, To: high.Offset}
	for lane := range p.Cut() {
		low, _ := p.Frontier.Low(lane)
		r.From = append(r.From, low.Offset)
	}
	return r
}

func (st *State) applyLaneLevel(r *LaneLevel) Outcome {
	stale := Outcome{Code: CoordinatorNotAvailable, Stale: true}
	im := st.groups[r.Group]
	if im == nil || im.Ranges == nil {
		return stale
	}
	p := im.Ranges.Partition(r.Topic, r.ID, r.Partition)
	if due := im.LevelRecord(p); due == nil || due.Sequence != r.Sequence || due.To != r.To || !slices.Equal(due.From, r.From) {
		return stale
	}
	high, _ := p.Frontier.High(keyrange.Whole())
	for lane := range p.Cut() {
		p.advanceLane(lane, high)
	}
	last, _ := st.offsetsOf(im, p.Topic, p.ID).Get(p.Partition)
	st.storeLowWatermark(im, p, last.CommitTime, "")
	st.markDirty(im)
	return Outcome{}
}

func appendLaneLevel(dst []byte, r *LaneLevel) []byte {
	dst = binary.AppendUvarint(codec.AppendString(dst, r.Group), r.Sequence)
	dst = append(codec.AppendString(dst, r.Topic), r.ID[:]...)
	dst = codec.AppendVarint(codec.AppendVarint(dst, int64(r.Partition)), r.To)
	dst = binary.AppendUvarint(dst, uint64(len(r.From)))
	for _, offset := range r.From {
		dst = codec.AppendVarint(dst, offset)
	}
	return dst
}

func readLaneLevel(r *reader) *LaneLevel {
	l := &LaneLevel{Group: r.Name(), Sequence: r.Uvarint(), Topic: r.Name(), ID: r.ID(), Partition: r.Int32(), To: r.Varint()}
	for range r.Count(1) {
		l.From = append(l.From, r.Varint())
	}
	return l
}
