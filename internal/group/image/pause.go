package image

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// This file has the replicated side of an operator's pause. Package group takes the partitions from the members; here a reset is admitted,
// and kept from being undone.
//
// For example, a member has processed up to offset 90, and gives its partition up. The operator resets the group to 10. A thread of the
// application then commits 90 once more, in the member's present generation, which Kafka would accept. Here that commit is dropped.
//
// The invariants are:
//
//   - A commit without a member sets the offsets of a group with members only while the group is paused, no member holds a partition, and no
//     transaction has staged an offset. Each member therefore gets its next partition after the reset, and asks for its offset then.
//   - From then until the generations that follow the pause, the commit of a member that holds nothing is acknowledged and dropped, and its
//     transaction is refused. For the time after that, see pause_reset.go.

// Pause says that the members of a group are to have no partitions.
type Pause struct {
	Reason string
	Since  int64 // Unix milliseconds
	// Token names the command that has paused the group for its own work, and has to renew the pause before Until. Both are 0 in a pause that
	// lasts until an operator ends it.
	Token uint64 `json:",omitempty"`
	Until int64  `json:",omitempty"`
	// Assignors are the applications' own that were seen to send no data, so that their members can read an empty assignment.
	Assignors []string `json:",omitempty"`
}

// PauseUpdate begins, renews or ends a pause. With a token it is stale if the group has a pause without that token.
type PauseUpdate struct {
	Group string
	Ends  bool
	// Settles leaves the pause as it is, and stores the commits that a reset has held and that are due at the time Since.
	Settles bool `json:",omitempty"`
	Pause
}

func (*PauseUpdate) record() {}

// PausedLeader stands in for the leader of a classic generation in which the coordinator has given consumers empty assignments.
const PausedLeader = "coordinatord-pause"

// IsPaused reports whether an operator has paused the group, which may be nil.
func (im *Group) IsPaused() bool { return im != nil && im.Pause != nil }

// IsPausedBriefly reports whether a command has paused the group, which may be nil, and is about to resume it.
func (im *Group) IsPausedBriefly() bool { return im.IsPaused() && im.Pause.Token != 0 }

func (st *State) applyPauseUpdate(r *PauseUpdate) Outcome {
	im := st.groups[r.Group]
	switch {
	case im == nil:
		return Outcome{Code: GroupIDNotFound, Stale: true}
	case r.Settles:
		st.settleReset(im, r.Since)
	case r.Token != 0 && im.IsPaused() && im.Pause.Token != r.Token:
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	case !r.Ends:
		im.Pause = r.clone()
	default:
		im.Pause = nil
		if im.ResetFence == allGenerations {
			im.ResetFence = im.Generation + 1 // a paused generation may be in flight
		}
	}
	st.markDirty(im)
	return Outcome{}
}

// clone returns nil for nil.
func (p *Pause) clone() *Pause {
	if p == nil {
		return nil
	}
	c := *p
	c.Reason, c.Assignors = strings.Clone(p.Reason), cloneStrings(nil, p.Assignors)
	return &c
}

// Unreleased says why the offsets of a paused group may still move; "" if they may not.
func (im *Group) Unreleased() string {
	for i := range im.holders {
		return fmt.Sprintf("the member %q on host %s has not given up its partitions", im.Members[i].MemberID, im.Members[i].Client.Host)
	}
	if len(im.Staged) > 0 {
		return fmt.Sprintf("a transaction of %q is open", im.Staged[0].Txn.TransactionalID)
	}
	return ""
}

// holders yields the indexes of the members for which [Group.holdsAny] holds, some of them repeatedly.
func (im *Group) holders(yield func(int) bool) {
	if !im.IsRange() {
		for i := range im.Members {
			if im.holdsAny(i) && !yield(i) {
				return
			}
		}
		return
	}
	for _, p := range im.Ranges.Partitions {
		for _, owner := range p.Owners.All() {
			if owner.Free() {
				continue
			}
			i := int(im.Ranges.Holders[owner.Worker].Member)
			if profile := ProfileOf(im.Members[i].Protocols); (profile == nil || !profile.Away) && !yield(i) {
				return
			}
		}
	}
}

// holdsAny reports whether a member may be consuming. A static one that is away has closed its consumer.
func (im *Group) holdsAny(member int) bool {
	m := &im.Members[member]
	switch {
	case im.IsStreams():
		return im.Streams.Members[member].MayProcess()
	case im.IsConsumer():
		c := &im.Consumers.Members[member]
		return !c.Away && len(c.Assigned)+len(c.Revoking) > 0
	case im.IsRange():
		for i := range im.holders {
			if i == member {
				return true
			}
		}
		return false
	case !im.Paused():
		return true
	}
	// An eager member has revoked before its join. A cooperative one joins again when it has, and then lists nothing.
	return !consumerproto.IsEager(im.Protocol) && slices.ContainsFunc(m.Protocols, func(p Protocol) bool {
		owned := consumerproto.ReadOwned(p.Metadata)
		return p.Name == im.Protocol && slices.ContainsFunc(owned, func(s PartitionSet) bool { return len(s.Partitions) > 0 })
	})
}

// allGenerations is the [Group.ResetFence] of a group that is still paused.
const allGenerations = math.MaxInt32

// takesReset reports whether a commit sets the offsets of a paused group, which may be nil, beside its members.
func (im *Group) takesReset(d *Precondition) bool {
	return d.Simple && im.IsPaused() && len(im.Members) > 0 && im.Unreleased() == ""
}

// undoesReset reports whether the sender of a commit can only have its offsets from before a reset. The group may be nil.
func (im *Group) undoesReset(d *Precondition) bool {
	switch {
	case im == nil || im.ResetFence == 0 || d.Generation > im.ResetFence:
		return false
	case d.Simple: // a transaction that names no member
		return len(im.Members) > 0 && im.ResetFence == allGenerations
	}
	i := im.MemberIndex(d.MemberID)
	return i >= 0 && !im.holdsAny(i)
}

// resetRanges is the reset of a range group. Unlike that of a stopped group it keeps the lanes, so that a replay need not split anew.
func (st *State) resetRanges(im *Group, r *OffsetCommit) Outcome {
	for i := range r.Topics {
		if slices.ContainsFunc(r.Topics[i].Partitions, func(at OffsetPartition) bool { return at.Offset < 0 || at.Partition < 0 }) {
			return Outcome{Code: InvalidRequest, Stale: true} // a frontier has no place for it
		}
	}
	st.markReset(im, r)
	for i := range r.Topics {
		t := &r.Topics[i]
		for _, at := range t.Partitions {
			p := im.Ranges.Partition(t.Name, st.PresentID(t.Name, t.ID), at.Partition)
			if p == nil {
				st.putTopic(im, &OffsetTopic{Name: t.Name, ID: t.ID, Partitions: []OffsetPartition{at}}, r.CommitTime, r.ExpireTime, true)
				continue
			}
			p.resetExcept(at.Offset, append(st.retriedBelow(im, t, &at), p.Parks...))
			p.PlainAt, p.Rewound = -1, nil
			st.storeLowWatermark(im, p, r.CommitTime, at.Metadata)
		}
	}
	im.ResetFence = allGenerations
	st.markDirty(im)
	return Outcome{}
}

var pauseSection = section{
	tag:     11,
	present: func(g *GroupImage) bool { return g.Pause != nil || g.ResetFence != 0 || g.Reset != nil },
	append:  appendPauseSection,
	read: func(r *reader, g *GroupImage) {
		g.ResetFence = r.Int32()
		if r.flag() {
			g.Pause = new(readPause(r))
		}
		if r.flag() {
			g.Reset = readReset(r)
		}
	},
}

func appendPauseSection(dst []byte, g *GroupImage) []byte {
	dst = appendFlag(codec.AppendVarint(dst, int64(g.ResetFence)), g.Pause != nil)
	if g.Pause != nil {
		dst = appendPause(dst, g.Pause)
	}
	dst = appendFlag(dst, g.Reset != nil)
	if g.Reset != nil {
		dst = appendReset(dst, g.Reset)
	}
	return dst
}

func appendPause(dst []byte, p *Pause) []byte {
	dst = codec.AppendVarint(codec.AppendString(dst, p.Reason), p.Since)
	dst = codec.AppendVarint(binary.AppendUvarint(dst, p.Token), p.Until)
	dst = binary.AppendUvarint(dst, uint64(len(p.Assignors)))
	for _, name := range p.Assignors {
		dst = codec.AppendString(dst, name)
	}
	return dst
}

func readPause(r *reader) Pause {
	p := Pause{Reason: r.Name(), Since: r.Varint(), Token: r.Uvarint(), Until: r.Varint()}
	for range r.Count(1) {
		p.Assignors = append(p.Assignors, r.Name())
	}
	return p
}
