package image

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// This file keeps a reset of whole partitions from being undone once the members have them back. A generation is no fence for that, since a
// client sends whatever offset its application names with its present generation. Lanes need none of this: their marks stop such offsets.
//
// For example, a partition is reset from 400 to 0, while its consumer is still busy with the batch up to 800. It gets the partition back,
// and then commits 800. If it crashed now, nothing would be replayed. So that commit is acknowledged and held, and the offset stays 0. The
// first commit of the replay replaces it.
//
// A quick replay may also end at 800, and then no other commit need follow. So a held commit is stored in the end, unless its member has
// left. After a reset backward, these are held until the partition has had a commit within the replay:
//
//   - The first commit above the old offset, if it is early enough for a batch from before the reset.
//   - A commit at or above the old offset beside one that shows another partition within its replay, as from a map of all offsets.
//
// After a reset forward, a commit among the skipped offsets is dropped, until the partition has had any other.
//
// The invariants are:
//
//   - Only the commits of members that the group had at the reset are in doubt.
//   - The offset of a commit in doubt is replaced by that of the reset. So a wrong doubt can repeat records, but skips none that a reset
//     has not skipped.
//   - The offsets of a transaction are never in doubt, since its output would be published twice.

// Reset is the last reset of a paused group with members. A value in the image is never changed, only replaced.
type Reset struct {
	Time    int64 // Unix milliseconds
	Members []string
	Marks   []ResetMark // sorted by topic and partition
}

// ResetMark is a partition in which a commit could still undo a reset.
type ResetMark struct {
	Topic     string
	Partition int32
	From, To  int64
	Stage     ResetStage
	// The commit in doubt, from the stage [CommitHeld] on.
	Offset           int64  `json:",omitempty"`
	Metadata, Sender string `json:",omitempty"`
	Due              int64  `json:",omitempty"` // when it is stored, in Unix milliseconds
}

// ResetStage says what the commits of a partition have shown since its reset.
type ResetStage int32

// The stages of a [ResetMark].
const (
	NoCommitYet ResetStage = iota
	Replaying              // a commit was below the old offset, so later ones are the replay's
	CommitHeld
	CommitTaken // it is stored, but may yet turn out to be an entry of a map
	markEnded   // never in the image
)

func compareMarks(a, b ResetMark) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func findMark(marks []ResetMark, topic string, partition int32) *ResetMark {
	if i, found := slices.BinarySearchFunc(marks, ResetMark{Topic: topic, Partition: partition}, compareMarks); found {
		return &marks[i]
	}
	return nil
}

// wholeOffset returns the committed offset of a partition; false if it has none, or has lanes.
func (st *State) wholeOffset(im *Group, topic string, partition int32) (int64, bool) {
	id := st.PresentID(topic, TopicID{})
	if im.IsRange() {
		if p := im.Ranges.Partition(topic, id, partition); p != nil && p.Lanes != nil {
			return -1, false
		}
	}
	at, ok := im.Committed(topic, id, partition)
	return at.Offset, ok
}

// markReset notes a reset before it is applied. The marks of an earlier one stay, since their offsets may still come.
func (st *State) markReset(im *Group, r *OffsetCommit) {
	next := Reset{Time: r.CommitTime}
	for i := range im.Members {
		next.Members = append(next.Members, im.Members[i].MemberID)
	}
	var earlier []ResetMark
	if im.Reset != nil {
		earlier = slices.Clone(im.Reset.Marks)
	}
	for i := range r.Topics {
		for _, at := range r.Topics[i].Partitions {
			m := ResetMark{Topic: strings.Clone(r.Topics[i].Name), Partition: at.Partition, To: at.Offset}
			from, committed := st.wholeOffset(im, m.Topic, m.Partition)
			if old := findMark(earlier, m.Topic, m.Partition); old != nil {
				if old.Stage != Replaying && from == old.To {
					from = old.From
				}
				old.Stage = markEnded
			}
			m.From = from
			if committed && m.To >= 0 && m.From != m.To {
				next.Marks = append(next.Marks, m)
			}
		}
	}
	next.Marks = append(next.Marks, slices.DeleteFunc(earlier, hasEnded)...)
	slices.SortStableFunc(next.Marks, compareMarks)
	im.keepMarks(next, slices.CompactFunc(next.Marks, func(a, b ResetMark) bool { return compareMarks(a, b) == 0 }))
}

func hasEnded(m ResetMark) bool { return m.Stage == markEnded }

// keepMarks stores a reset with other marks, or forgets it if it has no marks or members left.
func (im *Group) keepMarks(r Reset, marks []ResetMark) {
	r.Marks, im.Reset = slices.DeleteFunc(marks, hasEnded), nil
	if len(r.Marks) > 0 && im.hasAnyOf(r.Members) {
		im.Reset = &r
	}
}

func (im *Group) hasAnyOf(members []string) bool {
	return slices.ContainsFunc(members, func(id string) bool { return im.MemberIndex(id) >= 0 })
}

// markHolds reports whether the offset of a partition has moved only in ways that its mark knows.
func (st *State) markHolds(im *Group, m *ResetMark) bool {
	offset, ok := st.wholeOffset(im, m.Topic, m.Partition)
	return ok && (offset == m.To || m.Stage == Replaying || m.Stage == CommitTaken && offset == m.Offset)
}

// screenCommit returns the offsets to store for those of a member's commit. It may also store commits that it has held.
func (st *State) screenCommit(im *Group, sender string, now int64, topics []OffsetTopic) []OffsetTopic {
	member := im.MemberIndex(sender)
	if im.Reset == nil || member < 0 {
		return topics
	}
	marks, longestBatch := slices.Clone(im.Reset.Marks), int64(im.Members[member].RebalanceTimeout)
	named, replays := make(map[*ResetMark]*OffsetPartition), false
	topics = slices.Clone(topics)
	for i := range topics {
		t := &topics[i]
		t.Partitions = slices.Clone(t.Partitions)
		for j, at := range t.Partitions {
			if m := findMark(marks, t.Name, at.Partition); m != nil {
				named[m] = &t.Partitions[j]
				replays = replays || m.To < at.Offset && at.Offset < m.From
			}
		}
	}
	survivor, early := slices.Contains(im.Reset.Members, sender), now < im.Reset.Time+longestBatch
	for i := range marks {
		m := &marks[i]
		switch at := named[m]; {
		case at == nil:
			if m.Stage == CommitHeld && m.Sender == sender && m.Offset == m.From { // it was neither a batch nor, it turns out, a map
				st.takeHeld(im, m, now)
			}
		case !survivor || !st.markHolds(im, m):
			m.Stage = markEnded
		case m.doubts(at.Offset, replays, early):
			if m.Stage == CommitHeld {
				m.Metadata, m.Sender, m.Due = strings.Clone(at.Metadata), im.Members[member].MemberID, now+longestBatch
			}
			*at = OffsetPartition{Partition: at.Partition, Offset: m.To, LeaderEpoch: -1}
		}
	}
	im.keepMarks(*im.Reset, marks)
	st.markDirty(im)
	return topics
}

// doubts takes the mark to its next stage, and reports whether an offset may be from before the reset. With replays, its commit shows
// another partition within its replay.
func (m *ResetMark) doubts(offset int64, replays, early bool) bool {
	first := m.Stage == NoCommitYet
	switch {
	case m.From <= offset && offset <= m.To:
		return offset < m.To
	case m.From < m.To:
		m.Stage = markEnded
	case offset < m.From:
		m.Stage = Replaying
	case m.Stage == Replaying, !first && offset != m.Offset:
		m.Stage = markEnded
	case replays, first && early && offset > m.From:
		m.Stage, m.Offset = CommitHeld, offset
	default:
		m.Stage, m.Offset = CommitTaken, offset
	}
	return m.Stage == CommitHeld
}

// screenVerbatim is [State.screenCommit] for the whole partitions in a commit of a range group.
func (st *State) screenVerbatim(im *Group, r *RangeCommit) *RangeCommit {
	if im.Reset == nil || im.undoesReset(&r.Precondition) {
		return r
	}
	screened := *r
	screened.Topics = slices.Clone(r.Topics)
	var whole []*RangePartition
	var offsets []OffsetTopic
	for i := range screened.Topics {
		t := &screened.Topics[i]
		t.Partitions = slices.Clone(t.Partitions)
		for j := range t.Partitions {
			if p := &t.Partitions[j]; p.Verbatim && p.Form == CommitPlain {
				at := OffsetPartition{Partition: p.Partition, LeaderEpoch: p.Position.LeaderEpoch, Offset: p.Position.Offset, Metadata: p.Metadata}
				whole, offsets = append(whole, p), append(offsets, OffsetTopic{Name: t.Name, Partitions: []OffsetPartition{at}})
			}
		}
	}
	for i, t := range st.screenCommit(im, r.Precondition.MemberID, r.CommitTime, offsets) {
		p, at := whole[i], t.Partitions[0]
		p.Position.Offset, p.Position.LeaderEpoch, p.Metadata = at.Offset, at.LeaderEpoch, at.Metadata
	}
	return &screened
}

func (st *State) takeHeld(im *Group, m *ResetMark, now int64) {
	if !st.markHolds(im, m) || im.MemberIndex(m.Sender) < 0 {
		m.Stage = markEnded
		return
	}
	m.Stage = CommitTaken
	at := OffsetPartition{Partition: m.Partition, LeaderEpoch: -1, Offset: m.Offset, Metadata: m.Metadata}
	st.commitStagedOffset(im, &StagedPartition{Topic: m.Topic, OffsetPartition: at}, now)
}

func (m *ResetMark) isDue(now int64) bool { return m.Stage == CommitHeld && m.Due <= now }

// HoldsCommit reports whether a partition's offset stands still only because a commit after a reset is in doubt.
func (im *Group) HoldsCommit() bool {
	return im.Reset != nil && slices.ContainsFunc(im.Reset.Marks, func(m ResetMark) bool { return m.Stage == CommitHeld })
}

// OwesSettling reports whether a [PauseUpdate] that settles would change the group, at a time in Unix milliseconds.
func (im *Group) OwesSettling(now int64) bool {
	return im.Reset != nil && (!im.hasAnyOf(im.Reset.Members) || slices.ContainsFunc(im.Reset.Marks, func(m ResetMark) bool { return m.isDue(now) }))
}

// settleReset stores the held commits that are due, and forgets a reset whose members have all left.
func (st *State) settleReset(im *Group, now int64) {
	if im.Reset == nil {
		return
	}
	marks := slices.Clone(im.Reset.Marks)
	for i := range marks {
		if marks[i].isDue(now) {
			st.takeHeld(im, &marks[i], now)
		}
	}
	im.keepMarks(*im.Reset, marks)
}

// clone returns nil for nil.
func (r *Reset) clone() *Reset {
	if r == nil {
		return nil
	}
	c := Reset{Time: r.Time, Members: cloneStrings(nil, r.Members), Marks: slices.Clone(r.Marks)}
	for i := range c.Marks {
		m := &c.Marks[i]
		m.Topic, m.Metadata, m.Sender = strings.Clone(m.Topic), strings.Clone(m.Metadata), strings.Clone(m.Sender)
	}
	return &c
}

func appendReset(dst []byte, r *Reset) []byte {
	dst = binary.AppendUvarint(codec.AppendVarint(dst, r.Time), uint64(len(r.Members)))
	for _, id := range r.Members {
		dst = codec.AppendString(dst, id)
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Marks)))
	for i := range r.Marks {
		m := &r.Marks[i]
		dst = codec.AppendString(dst, m.Topic)
		for _, n := range []int64{int64(m.Partition), m.From, m.To, int64(m.Stage), m.Offset, m.Due} {
			dst = codec.AppendVarint(dst, n)
		}
		dst = codec.AppendString(codec.AppendString(dst, m.Metadata), m.Sender)
	}
	return dst
}

func readReset(r *reader) *Reset {
	reset := &Reset{Time: r.Varint()}
	for range r.Count(1) {
		reset.Members = append(reset.Members, r.Name())
	}
	for range r.Count(1) {
		reset.Marks = append(reset.Marks, ResetMark{
			Topic: r.Name(), Partition: r.Int32(), From: r.Varint(), To: r.Varint(), Stage: ResetStage(r.Int32()), Offset: r.Varint(), Due: r.Varint(),
			Metadata: r.Name(), Sender: r.Name(),
		})
	}
	return reset
}
