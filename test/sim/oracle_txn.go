package sim

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The rules of transactions. The oracle never reads the image's staged offsets: it keeps its own list from the log, and knows how
// each transaction really ended.
//
// A record is published by one transaction only, with these exceptions: the outcome of the first cannot be known; a plain commit or
// a rewind went back below the record; a plain member began below ranges that were ahead; an ordinary commit merged steps.

// stagedCommit is an accepted TxnStage and its place in the log.
type stagedCommit struct {
	*image.TxnStage
	place int
}

func (o *oracle) transaction(name image.Txn) *transaction {
	if name.HasFloor() {
		name.Floor = 0
	}
	return o.txns[name]
}

// named notes which transaction the offsets belong to that are staged under a name without a floor.
func (o *oracle) named(name image.Txn, t *transaction) {
	o.txns[name] = t
	t.misnamed = t.misnamed || name.Start != t.name.Start
}

// visible judges the answer to an EndTxn: all that the transaction had staged up to a place in the log is decided.
func (o *oracle) visible(t *transaction, place int) {
	if slices.ContainsFunc(o.staged, func(s stagedCommit) bool { return s.place <= place && o.transaction(s.Txn) == t }) {
		o.w.fail("not visible: EndTxn of %+v is answered, and its offsets are still staged", t.name)
	}
}

// published judges the outputs of a transaction that commits: nothing left out, in the order of each key, and once.
func (o *oracle) published(t *transaction) {
	for _, out := range t.outputs {
		p := out.part
		rec := &p.records[out.offset]
		if open := rec.key.firstOpen(); open < out.offset && !rec.null {
			o.w.fail("gap: %+v publishes offset %d of key %s in %s, and offset %d was never processed", t.name, out.offset, rec.key.name, p, open)
		}
		switch first := rec.publisher; {
		case first == nil:
			o.w.stats.add(RecordPublished)
		case o.unfenced():
			o.w.stats.add(ExplainedRepeat)
		case rec.repeatable || o.w.unknowable(first) || t.misnamed:
			o.w.stats.add(ExplainedRepeat)
		default:
			o.w.fail("twice: %+v publishes offset %d of %s, as %+v did at %v", t.name, out.offset, p, first.name, first.endedAt)
		}
		rec.publisher, rec.done = t, true
		rec.key.settle()
		p.dropNull(rec.key)
	}
}

// unfenced tells whether a consumer that names no member in its transactions may have been removed. Nothing fences such a member.
func (o *oracle) unfenced() bool {
	return o.w.lanes != nil && o.w.ep.Setting.Lanes.Traits&TraitAnonymous != 0 && o.w.lanes.faultsEnd > 0
}

// mayRepeat takes back the promise of exactly-once for the offsets in [from, to).
func (p *partition) mayRepeat(from, to int64) {
	for offset := max(from, 0); offset < min(to, p.end()); offset++ {
		p.records[offset].repeatable = true
	}
}

// beginsWhole explains what a plain member repeats of ranges that are ahead of the one offset that it is told.
func (p *partition) beginsWhole(at int64) {
	if pi := p.view.image; pi != nil && pi.Frontier.Len() > 1 {
		high, _ := pi.Frontier.High(keyrange.Whole())
		p.mayRepeat(at, high.Offset)
	}
}

// appliedWithTxns judges a record in a world with transactions, after [oracle.applied].
func (o *oracle) appliedWithTxns(rec image.Record, outcome *image.Outcome) {
	if outcome.Code != image.None {
		return
	}
	place, at := len(o.w.cluster.log), 0
	committed := func(topic string, number int32, offset int64, whole bool) {
		if p := o.w.kafka.partition(topic, number); whole && (outcome.Partitions == nil || outcome.Partitions[at] == image.None) {
			p.view.committedAt = place
			p.mayRepeat(offset, p.end())
		}
		at++
	}
	switch r := rec.(type) {
	case *image.OffsetCommit:
		for _, t := range r.Topics {
			for _, c := range t.Partitions {
				committed(t.Name, c.Partition, c.Offset, true)
			}
		}
	case *image.RangeCommit:
		for _, t := range r.Topics {
			for _, c := range t.Partitions {
				committed(t.Name, c.Partition, c.Position.Offset, c.Form == image.CommitPlain)
			}
		}
	case *image.GroupDelete: // as in Kafka, a deletion takes pending offsets along
		o.staged = nil
	case *image.OffsetDelete:
		if !r.Expired {
			o.unstage(r.Topics)
		}
	case *image.TxnStage:
		if hasOffsets(&r.Commit) {
			o.staged = append(o.staged, stagedCommit{r, place})
		}
	}
	end, _ := rec.(*image.TxnEnd)
	counting := o.decided(end)
	for _, t := range o.w.kafka.topics {
		for _, p := range t.parts {
			if end != nil {
				o.laterCommitWins(p, counting)
			}
			p.view.offset, _ = o.offset(p)
		}
	}
}

// hasOffsets is false for a commit that named only former lanes, whose offsets the leader has dropped.
func hasOffsets(c *image.RangeCommit) bool {
	return slices.ContainsFunc(c.Topics, func(t image.RangeTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p image.RangePartition) bool { return p.Form == image.CommitPlain || len(p.Entries) > 0 })
	})
}

// unstage drops the staged offsets of some partitions, and the commits that have no others.
func (o *oracle) unstage(deleted []image.PartitionSet) {
	for i := range o.staged {
		rest := *o.staged[i].TxnStage // the log has the original
		rest.Commit.Topics = nil
		for _, t := range o.staged[i].Commit.Topics {
			t.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), func(p image.RangePartition) bool {
				return slices.ContainsFunc(deleted, func(s image.PartitionSet) bool {
					return s.Topic == t.Name && slices.Contains(s.Partitions, p.Partition)
				})
			})
			if len(t.Partitions) > 0 {
				rest.Commit.Topics = append(rest.Commit.Topics, t)
			}
		}
		o.staged[i].TxnStage = &rest
	}
	o.staged = slices.DeleteFunc(o.staged, func(s stagedCommit) bool { return len(s.Commit.Topics) == 0 })
}

// decided judges the verdicts of a record, which may be nil, and returns the commits that count by them.
func (o *oracle) decided(r *image.TxnEnd) (counting []stagedCommit) {
	if r == nil {
		return nil
	}
	o.staged = slices.DeleteFunc(o.staged, func(s stagedCommit) bool {
		verdict, decided := verdictOn(s.Txn, r.Decisions)
		t, counts := o.transaction(s.Txn), verdict == image.TxnCommitted
		switch {
		case !decided:
		case !counts && (t.misnamed || t.counted && !s.Txn.HasFloor()): // the second is a late copy
		case !t.ended, counts && !t.committed, !counts && t.committed && !o.w.unknowable(t):
			o.w.fail("verdict: %s on %+v, of which Kafka says ended=%t committed=%t", verdict, s.Txn, t.ended, t.committed)
		case counts:
			t.counted, counting = true, append(counting, s)
		}
		return decided
	})
	return counting
}

// laterCommitWins judges a partition after verdicts. Commits are ordered by when they were received, not by their markers.
func (o *oracle) laterCommitWins(p *partition, counting []stagedCommit) {
	want, exact := p.view.offset, true
	var raised []keyrange.CommitRange
	for _, s := range counting {
		switch c := partitionOf(&s.Commit, p); {
		case c == nil:
		case s.place < p.view.committedAt:
			o.w.stats.add(StagedOvertaken)
		case c.Form == image.CommitPlain:
			want, exact, raised, p.view.committedAt = c.Position.Offset, true, nil, s.place
		default:
			if c.Verbatim { // as on Kafka, it replaces what was staged for its lane before
				raised = slices.DeleteFunc(raised, func(e keyrange.CommitRange) bool { return e.Range == c.Entries[0].Range })
			}
			exact, raised = false, append(raised, c.Entries...)
			want = p.beforeAdvances(c.Entries, want)
			for i := 0; o.unfenced() && i < len(c.Entries); i++ { // as on Kafka, the later commit of a removed member wins
				want = min(want, c.Entries[i].Position.Offset)
			}
		}
	}
	got, _ := o.offset(p)
	if got < want || exact && got > max(want, p.start) { // a range group's frontier follows the log start
		o.w.fail("later commit: verdicts take the offset of %s from %d to %d, not to %d", p, p.view.offset, got, want)
	}
	for _, e := range raised {
		low := keyrange.Position{Offset: got}
		if pi := p.view.image; pi != nil {
			low, _ = pi.Frontier.Low(e.Range)
		}
		if low.Offset < e.Position.Offset {
			o.w.fail("not raised: %s of %s is at %d after a transaction committed %d", e.Range, p, low.Offset, e.Position.Offset)
		}
	}
}

// beforeAdvances lowers an offset to those of committed lanes that have no record up to it. A new leader does not know from where a lane was
// advanced, and stores its owner's offset as Kafka does. That repeats nothing, except what that owner has sought back to.
func (p *partition) beforeAdvances(lanes []keyrange.CommitRange, offset int64) int64 {
	if !p.split() {
		return offset
	}
	lowest, to := offset, min(max(offset, 0), p.end())
	for _, e := range lanes {
		between := p.records[min(e.Position.Offset, to):to]
		if !slices.ContainsFunc(between, func(r record) bool { return e.Range.Has(r.key.slot) && !r.repeatable }) {
			lowest = min(lowest, e.Position.Offset)
		}
	}
	return lowest
}
