package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// Group is the replicated state of a group. Only records change it.
type Group struct {
	Name         string
	Sequence     uint64 // the sequence number of the last GroupMeta, RangeUpdate, ConsumerUpdate or StreamsUpdate
	Phase        Phase
	Generation   int32
	ProtocolType string
	Protocol     string
	Leader       string
	StateTime    int64 // Unix milliseconds when the phase began
	Members      []MemberImage
	Topics       []*Offsets  // sorted by name and id
	Ranges       *Ranges     // nil: the group never was a range group
	Consumers    *Consumers  // nil: the group is not a consumer group
	Streams      *Streams    // nil: the group is not a streams group
	Staged       []Staged    // offsets of undecided transactions, in the order of the log; nil: none
	Positions    *Positions  // of partitions without a commit; nil: none
	ViewStarts   []ViewStart // never changed, only replaced
	Order        order.Rule  // gives the slots of its lanes, parks and progress their meaning
	Pause        *Pause      // nil: the group is not paused; never changed, only replaced
	ResetFence   int32       // the last generation or epoch whose commits could undo a reset during a pause; 0: there was none
	Reset        *Reset      // nil: no member can have an offset from before a reset
	Skips        []int64     // Unix milliseconds of the policy's skips in the hour up to its last one; never changed, only replaced

	index map[string]int // member id → index in Members; nil for a small group
	place int            // index in State.order
	dirty bool           // listed in State.dirty

	changed uint64 // State.changes at the last change
}

// IsRange reports whether the group, which may be nil, is a range group.
func (im *Group) IsRange() bool { return im != nil && im.Ranges != nil && im.Ranges.active }

// OwesRebalance reports whether a classic group still has the assignment from its conversion, and so must rebalance.
func (im *Group) OwesRebalance() bool {
	return im.Phase == PhaseStable && (im.Consumers != nil || im.Ranges != nil && im.Ranges.Generation == im.Generation)
}

// NextSequence is the sequence of the next structural record of the group, which may be nil.
func (im *Group) NextSequence() uint64 {
	if im == nil {
		return 1
	}
	return im.Sequence + 1
}

// maxLinearSearch is the largest number of members that is searched without an index.
const maxLinearSearch = 8

// MemberIndex returns the index of a member, or -1.
func (im *Group) MemberIndex(id string) int {
	if im.index != nil {
		if i, ok := im.index[id]; ok {
			return i
		}
		return -1
	}
	for i := range im.Members {
		if im.Members[i].MemberID == id {
			return i
		}
	}
	return -1
}

// InstanceIndex returns the index of a static member, or -1.
func (im *Group) InstanceIndex(id string) int {
	return slices.IndexFunc(im.Members, func(mi MemberImage) bool { return mi.InstanceID != nil && *mi.InstanceID == id })
}

func (im *Group) setMembers(members []MemberImage) {
	im.Members, im.index = members, nil
	if len(members) > maxLinearSearch {
		im.index = make(map[string]int, len(members))
		for i := range members {
			im.index[members[i].MemberID] = i
		}
	}
}

// addMember adds a member that is not there yet.
func (im *Group) addMember(mi MemberImage) {
	im.Members = append(im.Members, mi)
	if im.index == nil {
		im.setMembers(im.Members)
		return
	}
	im.index[mi.MemberID] = len(im.Members) - 1
}

// replaceMember replaces the member at index i; the new one may have another id.
func (im *Group) replaceMember(i int, mi MemberImage) {
	if im.index != nil {
		delete(im.index, im.Members[i].MemberID)
		im.index[mi.MemberID] = i
	}
	im.Members[i] = mi
}

// fill writes the whole group into r, whose slices are reused.
func (im *Group) fill(r *GroupImage) {
	r.Meta = GroupMeta{
		Group: im.Name, Sequence: im.Sequence, Phase: im.Phase, Generation: im.Generation,
		ProtocolType: im.ProtocolType, Protocol: im.Protocol, Leader: im.Leader, StateTime: im.StateTime, Members: im.Members,
	}
	topics := r.Topics[:0]
	for _, o := range im.Topics {
		if len(topics) < cap(topics) {
			topics = topics[:len(topics)+1]
		} else {
			topics = append(topics, StoredTopic{})
		}
		t := &topics[len(topics)-1]
		t.Name = o.Topic.Name
		t.ID = o.ID
		t.Partitions = t.Partitions[:0]
		o.Each(func(partition int32, p Offset) {
			metadata, expire := o.Extra(p)
			t.Partitions = append(t.Partitions, StoredOffset{
				Partition: partition, LeaderEpoch: p.Epoch, Offset: p.Offset, Metadata: metadata,
				CommitTime: p.CommitTime,
				ExpireTime: expire,
				Advance:    o.Advance(p),
			})
		})
	}
	r.Topics = topics
	r.Shared = im.Ranges.image()
	r.Positions = im.Positions
	r.ViewStarts = im.ViewStarts
	r.Order = im.Order
	r.Pause, r.ResetFence, r.Reset = im.Pause, im.ResetFence, im.Reset
	r.Staged = im.Staged
	r.Skips = im.Skips
	r.Consumers = im.Consumers
	r.Streams = im.Streams
}

// Refusal returns the error code for a member that is no longer in the image: FencedInstanceID if it was replaced, else UnknownMemberID.
func (im *Group) Refusal(instance *string) Code {
	if im != nil && instance != nil && im.InstanceIndex(*instance) >= 0 {
		return FencedInstanceID
	}
	return UnknownMemberID
}

// MayHaveClient reports whether a client id may be that of a member. The image may have the one of a static member's predecessor.
func (im *Group) MayHaveClient(clientID string) bool {
	return slices.ContainsFunc(im.Members, func(m MemberImage) bool { return m.Client.ID == clientID || m.InstanceID != nil })
}
