package ranges

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file decides what the commit of a plain member means in a group with lanes. A plain member is an ordinary Kafka consumer. It sees
// each lane as a partition with a number of its own, and commits by that number. Kafka stores any commit of a member, but here that would
// undo progress: the same keys are read under different numbers as partitions are split and merged, and some applications keep a map of
// every offset that they ever held, and commit all of it each time.
//
// For example, a member reads partition 0 up to offset 40. The partition is split, and the member goes on in lane 100, while another member
// gets lane 101. The first member now commits {0: 40, 100: 90}. Offset 90 is stored for the keys of lane 100. The entry for partition 0 is
// acknowledged and dropped, since storing it would set both lanes back to 40. If the lanes are later merged at 200 and the member gets
// partition 0 again, its map still says 40. That entry is dropped too, because it only repeats the member's last commit of that number.
//
// A commit takes these steps:
//
//  1. [Group.readPlainCommit] makes an entry of each number. It finds the slots that the number stands for, the lowest offset that is
//     stored for them, and whether the member holds them.
//  2. [plainCommit.fill] decides each entry. One that the member holds is stored, unless it is a stale entry of a map (repeats, and
//     skipsReplay in lanes_replay.go). One that it does not hold is dropped, except in the cases of storesUnheld.
//  3. The caller proposes the record. The image checks ownership again when it applies the record, since a lane may have moved meanwhile.
//  4. If the commit succeeds, the function from [plainCommit.remember] notes what the member has sent, for step 2 of its next commit.
//
// The invariants are:
//
//   - The commit of a lane is stored only if the member holds exactly that lane. A stale entry is dropped without an error, because an
//     error would make the application rejoin after every poll.
//   - A member can still rewind what it holds. A lower offset is stored unless it is recognized as a stale entry.
//   - A transaction is refused if dropping an entry that its member does not hold could publish output twice, since the next owner
//     processes those records again. See addsNoOutput.
//   - The offset of a lane is never stored beyond the records that its member was served (lanes_fence.go). Where the fence is lifted, it is
//     never stored beyond a known log end: its fetches would wait there, and skip the records up to that offset.
//
// What members have sent is known only to the present Raft leader. After an election, the other entries of the same request have to show
// whether it comes from a map.

// laneKey names a lane, or a whole partition.
type laneKey struct {
	layout.Key
	slots keyrange.Range
}

// sentOffset is a member's last acknowledged commit of a number.
type sentOffset struct {
	offset  int64
	dropped bool
	rewinds bool   // it was a rewind in a transaction, which may abort, so the same offset may rightly come again
	passed  bool   // the group had already reached the offset when it was dropped, or when the group was rewound
	request uint32 // the member's wideCommits after this commit, which identifies the request
}

// maxSent bounds the numbers that are remembered for a member. Beyond it they are forgotten, as by a new Raft leader.
const maxSent = 1 << 16

// plainCommit is an OffsetCommit or TxnOffsetCommit of a plain member of a group with lanes.
type plainCommit struct {
	g       *Group
	mb      *member
	c       *event.Commit
	inTxn   bool
	unnamed bool // a transaction that names no member
	fenced  bool // the request has a classic member's present generation
	entries []plainEntry
	former  map[layout.Key][2]int64 // the lowest and highest offset of the numbers that the member does not hold

	beginsReplay bool // [plainCommit.noteRewind] has queued a change, so the group must be reconciled after the commit
}

// plainEntry is one number of a commit.
type plainEntry struct {
	laneKey
	*image.OffsetPartition
	pi            *image.PartitionImage // nil: no frontier
	low           int64                 // the lowest offset of its slots; -1: none
	renumbered    bool                  // the group knows the lane under another number by now, or orders by another rule
	held, dropped bool
}

// readPlainCommit returns nil unless the rules of lanes apply to the commit.
func (g *Group) readPlainCommit(mb *member, c *event.Commit) *plainCommit {
	if !mb.Plain || g.lanes == nil && !slices.ContainsFunc(c.Ranges, func(r event.PartitionRanges) bool { return r.Lane }) {
		return nil
	}
	c.Expand()
	pc := &plainCommit{g: g, mb: mb, c: c}
	for i := range c.Topics {
		t := &c.Topics[i]
		for j := range t.Partitions {
			e := plainEntry{laneKey: laneKey{g.commitKey(t, t.Partitions[j].Partition), keyrange.Whole()}, OffsetPartition: &t.Partitions[j], low: -1}
			if at := len(pc.entries); at < len(c.Ranges) && c.Ranges[at].Lane {
				e.slots = c.Ranges[at].Entries[0].Range
				table := g.Leader.Durable.LaneTable(t.Name)
				e.renumbered = table != nil && (c.Ranges[at].Number < table.FirstOf(g.Name) || table.OrderOf(c.Ranges[at].Number) != g.Image.Order)
			}
			pc.add(e)
		}
	}
	return pc
}

// add completes an entry from the image, and appends it.
func (pc *plainCommit) add(e plainEntry) {
	e.pi = pc.g.partitionOf(e.Key)
	if e.pi != nil {
		low, _ := e.pi.Frontier.Low(e.slots)
		e.low = low.Offset
		e.Topic = e.pi.Topic // the entry's key may be kept, so it must not point into the request
		e.held = !e.renumbered && e.pi.LaneAt(e.slots.Lo) == e.slots && e.pi.SoleOwner(e.slots).Worker == pc.mb.Workers[0].Number
	}
	pc.entries = append(pc.entries, e)
	if e.held {
		return
	}
	if pc.former == nil {
		pc.former = make(map[layout.Key][2]int64)
	}
	span, ok := pc.former[e.Key]
	if !ok {
		span[0], span[1] = e.Offset, e.Offset
	}
	pc.former[e.Key] = [2]int64{min(span[0], e.Offset), max(span[1], e.Offset)}
}

// fill decides the entry at an index. It completes p, the entry's partition in the record, or returns the code that refuses the entry.
func (pc *plainCommit) fill(at int, p *image.RangePartition) image.Code {
	e := &pc.entries[at]
	switch {
	case pc.g.Leader.MetadataTooLarge(e.Metadata):
		return image.OffsetMetadataTooLarge
	case e.held && e.Offset < e.low && pc.repeats(e), pc.skipsReplay(e):
		drop(e, p)
	case e.held && e.slots != keyrange.Whole() && pc.passesMark(e):
		return pc.stopAtMark(e, p)
	case e.held && e.slots != keyrange.Whole():
		pc.fillLane(e, p, pc.c.Ranges[at].LogEnd)
	case e.held:
		return pc.fillWhole(e, p)
	case pc.storesUnheld(e, p.End):
		p.Verbatim, p.Metadata = true, e.Metadata
		p.Position = keyrange.Position{Offset: e.Offset, LeaderEpoch: max(e.LeaderEpoch, keyrange.NoLeaderEpoch)}
		if pc.g.hasLanes(e.Key) {
			p.Position.Offset = pc.withinLog(e, p.End)
		}
	case pc.inTxn && !pc.addsNoOutput(e):
		return image.IllegalGeneration
	default:
		drop(e, p)
	}
	return image.None
}

// drop makes an entry succeed without any effect.
func drop(e *plainEntry, p *image.RangePartition) {
	e.dropped = true
	*p = image.RangePartition{Partition: p.Partition, Form: image.CommitFine} // without entries
}

// repeats reports whether an entry is a stale one from an application that commits every offset that it ever held. Such an entry equals the
// member's last commit of this number. If the member holds the number and commits nothing else, an offset that was stored before counts as
// meant, so that a rewind can be repeated.
//
// This leader may not have had the number from the member, for example after an election. Then the sign of a map is that the request also
// names numbers of this partition that the member no longer holds, with other offsets.
func (pc *plainCommit) repeats(e *plainEntry) bool {
	if e.Offset < 0 {
		return false
	}
	if last, known := pc.mb.sent[e.laneKey]; known {
		return e.Offset == last.offset && !last.rewinds && (last.dropped || !e.held || len(pc.entries) > 1) && !pc.updatesMetadata(e)
	}
	span, hasFormer := pc.former[e.Key]
	return hasFormer && span != [2]int64{e.Offset, e.Offset}
}

// updatesMetadata reports whether an entry repeats its lane's offset in order to store new metadata. The daemon may have advanced the lane
// past the records of other keys since, so the offset from which it did that counts as the lane's offset too.
func (pc *plainCommit) updatesMetadata(e *plainEntry) bool {
	if !e.held || e.pi.Lanes == nil {
		return false
	}
	_, advanced := pc.g.lanes.Watcher().AdvancedFrom(e.Key, e.slots, e.Offset)
	stored := e.pi.LaneCommit(e.slots)
	return e.Metadata != stored.Metadata && (advanced || e.Offset == stored.Offset)
}

// addsNoOutput reports whether a transaction may go on without an entry that its member does not hold. The group must have reached that
// offset already, and the member must have sent it before. If this leader cannot know the latter, the member's present generation has to
// vouch for it. Any other transaction may contain the output of records that the next owner processes too.
func (pc *plainCommit) addsNoOutput(e *plainEntry) bool {
	last, known := pc.mb.sent[e.laneKey]
	return e.pi != nil && (e.Offset <= e.low || pc.predatesRewind(e)) &&
		(known && last.offset == e.Offset || (!known || e.renumbered) && pc.fenced)
}

// storesUnheld reports whether the offset of a number that the member does not hold is stored, as by Kafka.
func (pc *plainCommit) storesUnheld(e *plainEntry, logEnd int64) bool {
	g := pc.g
	_, forfeited := pc.mb.forfeited[e.Topic]
	switch {
	case e.slots != keyrange.Whole() || forfeited || pc.repeats(e):
		return false
	case g.LaneState.Tables.IsStaleReader(g.Name, pc.mb.ID, e.Topic):
		// The topic was recreated, and the member may mean a lane of the deleted one that had this number.
		return false
	case g.hasLanes(e.Key):
		// A sole member that names a split partition, and none of its lanes, is a tool or an application that sets offsets on purpose.
		return len(g.Members) == 1 && !pc.inTxn &&
			!slices.ContainsFunc(pc.entries, func(o plainEntry) bool { return o.Key == e.Key && o.slots != e.slots })
	case !slices.ContainsFunc(g.Members, func(mb *member) bool { return slices.Contains(mb.Topics, e.Topic) }):
		// Nobody subscribes to the topic, so the offset cannot disturb any member.
		return true
	}
	// The partition is whole, and this member does not hold it. Its offset may move forward within the log, but never back.
	return !pc.inTxn && e.pi != nil && e.low < e.Offset && e.Offset <= logEnd && g.onlyConsumers()
}

// fillWhole fills in the commit of a whole partition that the member holds. While the group has only consumers, an offset outside the log
// is stored as Kafka would store it, except for a negative one in a transaction.
func (pc *plainCommit) fillWhole(e *plainEntry, p *image.RangePartition) image.Code {
	g := pc.g
	code := g.wholeCommit(pc.mb, e.OffsetPartition, p)
	switch {
	case e.Offset == e.low && p.Position.LeaderEpoch < e.pi.Frontier.LowWatermark().LeaderEpoch:
		// The member commits the same offset with a lower leader epoch. Raising the frontier would keep the higher epoch.
		p.Verbatim = !pc.inTxn
	case e.Offset >= 0 && (p.End == image.EndUnknown || e.Offset <= p.End):
		// This is the usual case: the offset is not known to lie outside the log.
	case !g.onlyConsumers():
		// A worker may get the partition next, and it can only begin at an offset of the log.
		p.Position.Offset = pc.withinLog(e, p.End)
	case e.Offset < 0 && !pc.inTxn:
		p.Verbatim = true
	case e.Offset < 0:
		p.Position.Offset = g.resetOffset(e.Key, e.slots, e.Offset)
	}
	if p.Position.Offset < 0 && !p.Verbatim {
		drop(e, p) // the partition has no commit, and keeps none
	}
	p.End = max(p.End, p.Position.Offset, 0)
	return code
}

// withinLog returns the offset of an entry, moved into the log. A fetch of a lane beyond the log end would wait, and skip the records up to
// there. While the log end is unknown, the offset is taken as it is, since refusing the commit would deliver its records again.
// [Group.takeOvershoot] corrects it later if it was too high.
func (pc *plainCommit) withinLog(e *plainEntry, logEnd int64) int64 {
	switch {
	case e.Offset < 0:
		return pc.g.resetOffset(e.Key, e.slots, e.Offset)
	case logEnd == image.EndUnknown:
		return e.Offset
	}
	return min(e.Offset, logEnd)
}

// fillLane fills in the commit of a lane that the member holds. seen is the last log end that the member's daemon has seen.
func (pc *plainCommit) fillLane(e *plainEntry, p *image.RangePartition, seen keyrange.Position) {
	g, offset := pc.g, pc.withinLog(e, p.End)
	sm := g.Image.Ranges.Member(pc.mb.ID)
	if offset < 0 || sm == nil {
		drop(e, p)
		return
	}
	// Some clients repeat their last commit at every interval. That must not undo the advance of a quiet lane by the daemon.
	to, advanced := g.lanes.Watcher().AdvancedFrom(e.Key, e.slots, offset)
	if !advanced {
		to = keyrange.Position{Offset: offset, LeaderEpoch: g.epochSeen(e.Key, offset, seen)}
	}
	p.Form, p.End = image.CommitFine, max(p.End, to.Offset)
	p.Entries = []keyrange.CommitRange{{Range: e.slots, Lease: sm.Applied, Position: to}}
	// The frontier has no place for metadata or for a negative offset, so the record also carries the commit as it was sent. It does the
	// same for a rewind in a transaction.
	if e.Metadata != "" || e.Offset < 0 || pc.inTxn && to.Offset < e.low {
		p.Verbatim, p.Metadata = true, e.Metadata
		p.Position = keyrange.Position{Offset: e.Offset, LeaderEpoch: keyrange.NoLeaderEpoch}
	}
}

// remember returns a function that notes the entries as the member's last commit. The caller runs it only if the commit succeeds, because
// the retry of a failed rewind would otherwise look like a stale entry. codes is the result of [Group.rangeCommit].
func (pc *plainCommit) remember(codes []image.Code) func() {
	type note struct {
		key  laneKey
		sent sentOffset
	}
	mb, notes := pc.mb, make([]note, 0, len(pc.entries))
	for i := range pc.entries {
		e := &pc.entries[i]
		if e.pi == nil || e.renumbered || codes != nil && codes[i] != image.None {
			continue
		}
		passed := e.dropped && (e.Offset <= e.low || pc.predatesRewind(e))
		pc.noteRewind(e)
		notes = append(notes, note{e.laneKey, sentOffset{e.Offset, e.dropped, pc.inTxn && !e.dropped && e.Offset < e.low, passed, 0}})
		if e.held && !e.dropped {
			pc.g.lanes.Watcher().FollowMetadata(mb.shared(), e.pi, e.slots, e.OffsetPartition, mb.metadata)
			pc.g.Observed.NoteCommit(e.pi.Topic, e.pi.Partition, e.slots, e.Offset)
		}
	}
	if last := pc.entries[len(pc.entries)-1].Metadata; last != mb.metadata {
		mb.metadata = strings.Clone(last)
	}
	wide := len(pc.entries) > 1
	idle := pc.inTxn && !slices.ContainsFunc(pc.entries, func(e plainEntry) bool {
		last, known := mb.sent[e.laneKey]
		return !known || last.offset != e.Offset || e.advances()
	})
	return func() {
		mb.transactsIdly = mb.transactsIdly || idle
		if wide {
			mb.wideCommits++
		}
		if mb.sent == nil || len(mb.sent) > maxSent {
			mb.sent = make(map[laneKey]sentOffset)
		}
		for _, n := range notes {
			n.sent.request = mb.wideCommits
			mb.sent[n.key] = n.sent
		}
	}
}

// passesSkipped reports whether an entry would move its lane past [trust.Undo.Offset].
func (pc *plainCommit) passesSkipped(e *plainEntry) bool {
	u := pc.g.lanes.Watchdog().UndoOf(e.Key)
	return u != nil && e.Offset > u.Offset
}

// dropPassing drops an entry that would pass skipped records. A transaction is refused instead, since its output must not be published
// without its offset.
func (pc *plainCommit) dropPassing(e *plainEntry, p *image.RangePartition) image.Code {
	if pc.inTxn {
		return image.IllegalGeneration
	}
	drop(e, p)
	return image.None
}

// epochSeen returns a leader epoch under which the daemon has seen a log reach an offset, or -1. It replaces the client's epoch in the
// commit of a lane. A later Raft leader can then detect a truncation from the commit alone, even if this daemon dies before its next
// lookup.
func (g *Group) epochSeen(key layout.Key, offset int64, logEnd keyrange.Position) int32 {
	if l := g.logs[key]; l != nil && offset <= l.end {
		return l.epoch
	}
	if 0 < offset && offset <= logEnd.Offset {
		return logEnd.LeaderEpoch
	}
	return keyrange.NoLeaderEpoch
}
