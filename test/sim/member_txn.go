package sim

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A member with a producer runs no handlers. It puts all that it can read into one transaction, whose outputs count when Kafka
// commits it. Until then the member's positions stay, so an abort needs no seek.

// mayTransact tells whether the process can begin a transaction now. A fenced one ends.
func (p *process) mayTransact() bool {
	if p.producer.owner != p && p.producer.claimant != p {
		p.end()
	}
	return p.alive && p.producer.owner == p && !p.inTxn && p.stand == settled && p.producer.idle()
}

func (p *process) newTxnCommit() *event.Commit {
	return &event.Commit{Version: 4, Group: groupName, MemberID: p.id, InstanceID: p.instance, Generation: p.gen}
}

func addPartition(c *event.Commit, p *partition, at keyrange.Position) {
	c.Topics = append(c.Topics, image.OffsetTopic{
		Name: p.topic.name, ID: p.topic.id, Partitions: []image.OffsetPartition{{Partition: p.number, Offset: at.Offset, LeaderEpoch: at.LeaderEpoch}},
	})
}

// runTxn takes a transaction from its beginning to its end, and calls committed if it commits.
func (p *process) runTxn(c *event.Commit, outputs []output, committed func()) {
	p.inTxn = true
	t := p.w.txns.begin(p.producer, outputs)
	p.stage(t, c, func(staged bool) {
		if p.w.faults() && p.dice.chance(p.w.ep.Setting.CrashesInTxn) {
			p.crash()
			return
		}
		p.after(p.dice.around(p.w.ep.Setting.Handler), func() {
			if t.ended { // timed out or fenced, which is fatal to a producer
				p.end()
				return
			}
			p.endTxn(t, staged && (!p.w.faults() || p.dice.chance(850)), func() {
				if p.inTxn = false; t.committed {
					committed()
				}
				p.goOn()
			})
		})
	})
}

// stage sends TxnOffsetCommit until an answer is final.
func (p *process) stage(t *transaction, c *event.Commit, done func(staged bool)) {
	request := func(id event.ReqID) event.Event {
		return &event.TxnCommit{Commit: *served(c)(id).(*event.Commit), Txn: t.name}
	}
	p.conn.send("stage", request, p.w.ep.Setting.Session/2, func(res event.Result) {
		r, ok := res.(*event.CommitResult)
		switch {
		case !ok || r.Code == image.NotCoordinator || r.Code == image.CoordinatorNotAvailable || r.Code == image.CoordinatorLoadInProgress:
			p.after(p.again(), func() { p.stage(t, c, done) })
		case r.Code == image.RebalanceInProgress || r.Partitions != nil:
			p.w.fail("fatal answer: %s is told %s in a transaction", p, short(r))
		default:
			if _, aborts := p.member.(*consumer); !aborts && r.Code == image.IllegalGeneration && c.Generation == p.gen {
				p.behind()
			}
			done(r.Code == image.None)
		}
	})
}

// transact commits what is new in the member's ranges. Now and then it repeats positions, which may have been dropped.
func (m *rangeMember) transact() {
	if m.out || !m.mayTransact() {
		return
	}
	c, due := m.newTxnCommit(), m.w.now >= m.repeatTxn
	var outputs []output
	var parts []*partition
	for _, h := range m.sorted() {
		low, _ := h.read.Low(h.r)
		cut := h.limit()
		if h.given || h.doubtful || cut < low.Offset || cut == low.Offset && (!due || h.draining) {
			continue
		}
		for offset := max(low.Offset, h.part.start); offset < cut; offset++ {
			if slot := h.part.records[offset].key.slot; h.r.Has(slot) && h.read.At(slot).Offset <= offset {
				outputs = append(outputs, output{h.part, offset})
			}
		}
		if !slices.Contains(parts, h.part) {
			parts = append(parts, h.part)
			addPartition(c, h.part, low)
			c.Ranges = append(c.Ranges, event.PartitionRanges{Form: image.CommitFine})
		}
		frame := &c.Ranges[len(parts)-1]
		frame.Entries = append(frame.Entries, keyrange.CommitRange{Range: h.r, Lease: h.lease, Position: h.part.position(cut)})
	}
	if len(parts) == 0 {
		return
	}
	m.repeatTxn = m.w.now + repeatCommits
	m.runTxn(c, outputs, func() {
		for _, h := range m.holdings { // a sync may have replaced them meanwhile
			if i := slices.Index(parts, h.part); i >= 0 {
				for _, e := range c.Ranges[i].Entries {
					h.read.Raise(e.Range, e.Position)
				}
			}
		}
	})
}

// transact does the same for whole partitions. A rewind may follow at once: a plain commit that comes before the marker is read.
func (m *plainMember) transact() {
	if m.out || !m.mayTransact() {
		return
	}
	c, due := m.newTxnCommit(), m.w.now >= m.repeatTxn
	var outputs []output
	var parts []*consumed
	for _, p := range m.parts {
		if p.at < 0 || p.revoked || p.at == p.part.end() && !due {
			continue
		}
		for offset := max(p.at, p.part.start); offset < p.part.end(); offset++ {
			outputs = append(outputs, output{p.part, offset})
		}
		parts = append(parts, p)
		addPartition(c, p.part, p.part.position(p.part.end()))
	}
	if len(parts) == 0 {
		return
	}
	m.repeatTxn = m.w.now + repeatCommits
	m.runTxn(c, outputs, func() {
		for i, p := range parts {
			p.at = c.Topics[i].Partitions[0].Offset
			p.told = p.at
		}
		if m.w.faults() && m.dice.chance(m.w.ep.Setting.RewindsAfterTxn) {
			m.rewind(1)
		}
	})
}
