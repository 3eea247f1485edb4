package image

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/keyrange"
)

// MaxStaged is how many undecided TxnStage records a group holds. Further ones are refused with a code that clients retry.
const MaxStaged = 1 << 16

func (st *State) applyTxnStage(r *TxnStage) Outcome {
	c := &r.Commit
	im := st.groups[c.Group]
	mb, code := im.checkStageSender(c)
	if code == None && im.undoesReset(&c.Precondition) {
		code = IllegalGeneration
	}
	if code != None {
		return Outcome{Code: code, Stale: true}
	}
	if im != nil && slices.ContainsFunc(im.Staged, func(s Staged) bool { return s.Txn.succeeds(r.Txn) }) {
		// The transaction has ended since Kafka confirmed it. Staged now, its older offsets would overwrite the next transaction's offsets.
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	staged := Staged{Txn: r.Txn, Time: c.CommitTime}
	for i := range c.Topics {
		t := &c.Topics[i]
		name, id := strings.Clone(t.Name), st.PresentID(t.Name, t.ID)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			switch {
			case p.Partition < 0:
				code = UnknownTopicOrPartition
			case mb != nil:
				code = im.checkStage(im.Ranges.Partition(name, id, p.Partition), mb, p, c.MaxSteps)
			case p.Form != CommitPlain:
				code = IllegalGeneration // the group is no longer a range group
			}
			if code != None {
				return Outcome{Code: code}
			}
			if p.Form == CommitPlain || len(p.Entries) > 0 {
				s := stagedPartition(name, id, p)
				if p.Verbatim && p.Form == CommitFine && len(p.Entries) == 1 && mb.Plain {
					low, _ := im.Ranges.Partition(name, id, p.Partition).Frontier.Low(p.Entries[0].Range)
					s.Rewinds = s.Offset < low.Offset
					s.Offset = p.Position.Offset
				}
				staged.Partitions = append(staged.Partitions, s)
			}
		}
	}
	staged.Txn.TransactionalID = strings.Clone(r.Txn.TransactionalID)
	im = st.imageOf(c.Group)
	st.addStaged(im, staged)
	st.markDirty(im)
	return Outcome{}
}

// checkStageSender checks the sender of a TxnStage to a group that may be nil. The member is nil unless the group is a range group.
func (im *Group) checkStageSender(c *RangeCommit) (*RangeMember, Code) {
	d := &c.Precondition
	switch {
	case im != nil && len(im.Staged) >= MaxStaged:
		return nil, CoordinatorNotAvailable
	case im.IsRange():
		return im.Ranges.checkSender(d)
	case d.Simple:
		return nil, None
	case im.HasMemberEpochs():
		return nil, im.CheckTxnByEpoch(d, c.partitions())
	}
	return nil, im.checkSender(d)
}

// checkStage tries a commit on a copy of the partition, which may be nil. Progress in a transaction has to be exact: a range member
// names each range with its lease, and no steps may be merged.
func (im *Group) checkStage(p *PartitionImage, mb *RangeMember, c *RangePartition, maxSteps int) Code {
	if c.Verbatim && c.Form == CommitPlain && mb.Plain && (p == nil || p.Lanes == nil && p.Owners.Len() == 0) {
		return None
	}
	if p == nil {
		return IllegalGeneration
	}
	trial, code := PartitionImage{Frontier: p.Frontier.Clone(), Owners: p.Owners, Drains: p.Drains, Lanes: p.Lanes}, None
	switch {
	case mb.Plain && c.Form == CommitPlain:
		code = trial.commitPlain(mb, c)
	case c.Form != CommitFine:
		return InvalidRequest
	}
	for i := 0; i < len(c.Entries) && code == None; i++ {
		if c.Entries[i].Release || c.Entries[i].Reset {
			return InvalidRequest
		}
		raised := false
		if raised, code = trial.commitEntry(mb, &c.Entries[i], c.End); !raised && code == None {
			return IllegalGeneration // a lane that the member does not hold: the transaction has its output, too
		}
	}
	if code == None && im.mayExceed(p, &trial.Frontier, max(maxSteps, p.Frontier.Len())) {
		return TransactionAbortable
	}
	return code.InTransaction()
}

// mayExceed reports whether verdicts on the staged ranges of a partition could take a frontier beyond a number of steps.
func (im *Group) mayExceed(of *PartitionImage, f *keyrange.Frontier, steps int) bool {
	var starts []uint32
	for p := range im.UndecidedOf(of.Topic, of.Partition) {
		for _, s := range p.Ranges {
			starts = append(starts, s.Range.Lo, s.Range.Hi+1) // the last slot wraps to 0, where a step starts anyway
		}
	}
	if f.Len()+len(starts) <= steps {
		return false
	}
	for r := range f.All() {
		starts = append(starts, r.Lo)
	}
	slices.Sort(starts)
	return len(slices.Compact(starts)) > steps
}

// InTransaction returns the code to send in a TxnOffsetCommit, where Java treats REBALANCE_IN_PROGRESS and STALE_MEMBER_EPOCH as fatal.
func (c Code) InTransaction() Code {
	if c == RebalanceInProgress || c == StaleMemberEpoch {
		return IllegalGeneration
	}
	return c
}

func stagedPartition(topic string, id TopicID, c *RangePartition) StagedPartition {
	p, low := StagedPartition{Topic: topic, ID: id}, c.Position
	for i, e := range c.Entries {
		p.Ranges = append(p.Ranges, StagedRange{e.Range, e.Position})
		if i == 0 || e.Position.Offset < low.Offset {
			low = e.Position
		}
	}
	p.OffsetPartition = OffsetPartition{Partition: c.Partition, LeaderEpoch: low.LeaderEpoch, Offset: low.Offset, Metadata: strings.Clone(c.Metadata)}
	return p
}

func (st *State) applyTxnEnd(r *TxnEnd) {
	verdicts := make(map[Txn]Verdict, len(r.Decisions))
	for _, d := range r.Decisions {
		verdicts[d.Txn] = d.Verdict
	}
	for _, im := range slices.Clone(st.staging) {
		open := im.Staged[:0]
		for _, s := range im.Staged {
			switch verdict, decided := verdicts[s.Txn]; {
			case !decided:
				open = append(open, s)
			case verdict == TxnCommitted:
				st.commitStaged(im, &s, open)
			}
		}
		if len(open) < len(im.Staged) {
			clear(im.Staged[len(open):])
			st.keepStaged(im, open)
		}
	}
}

// commitStaged commits staged offsets. They override the undecided ones that were staged earlier.
func (st *State) commitStaged(im *Group, s *Staged, earlier []Staged) {
	var whole partitionSet
	for i := range s.Partitions {
		switch p := &s.Partitions[i]; {
		case p.Overtaken:
		case len(p.Ranges) > 0:
			st.commitStagedRanges(im, p, s.Time, earlier)
		default:
			st.commitStagedOffset(im, p, s.Time)
			if len(earlier) > 0 {
				whole.add(p.Topic, p.Partition)
			}
		}
	}
	overtake(earlier, whole)
}

func (st *State) commitStagedOffset(im *Group, from *StagedPartition, commitTime int64) {
	if im.IsRange() {
		if p := im.Ranges.Partition(from.Topic, st.PresentID(from.Topic, from.ID), from.Partition); p != nil {
			p.moveWhole(keyrange.Position{Offset: max(from.Offset, 0), LeaderEpoch: max(from.LeaderEpoch, keyrange.NoLeaderEpoch)})
			st.storeLowWatermark(im, p, commitTime, from.Metadata)
			return
		}
	}
	st.putTopic(im, &OffsetTopic{Name: from.Topic, ID: from.ID, Partitions: []OffsetPartition{from.OffsetPartition}}, commitTime, -1, false)
}

// commitStagedRanges raises the frontier, also when the last range member has left since: the next one must not repeat the records.
func (st *State) commitStagedRanges(im *Group, from *StagedPartition, commitTime int64, earlier []Staged) {
	id := st.PresentID(from.Topic, from.ID)
	low, ok := im.Committed(from.Topic, id, from.Partition)
	if im.Ranges == nil || !ok && im.Ranges.Partition(from.Topic, id, from.Partition).LaneAt(0) == keyrange.Whole() { // lanes need no earlier commit
		return
	}
	st.openFrontier(im, from.Topic, id, from.Partition, low, commitTime)
	p := im.Ranges.Partition(from.Topic, id, from.Partition)
	for _, r := range from.Ranges {
		if p.Lanes != nil {
			overtakeRewinds(earlier, p.Topic, p.Partition, r.Range)
		}
		if from.Rewinds {
			p.Frontier.Reset(r.Range, r.Position)
		}
		p.Frontier.Raise(r.Range, r.Position)
		if low, _ := p.Frontier.Low(r.Range); p.Lanes != nil && low.Offset == r.Position.Offset {
			im.storeLaneCommit(p, r.Range, from.Offset, from.Metadata)
		}
	}
	st.storeLowWatermark(im, p, commitTime, "")
	if !im.IsRange() && p.isBare() {
		im.dropFrontier(from.Topic, id, from.Partition)
	}
}
