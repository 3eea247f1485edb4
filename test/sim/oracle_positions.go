package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The rule of positions (see package image). The oracle takes no reason from the coordinator: it knows the log, the records that handlers
// have finished, and the commands of the operator. A record stays open until it is processed, named or deleted, or a reset policy passes it
// as on Kafka. No position may lie beyond an open record. [judgement.key] checks that for frontiers, and this file for all other ways.

// positionView is what the oracle knows of the group's position in a partition.
type positionView struct {
	stored    bool // the group has an offset
	storedAt  int64
	committed time.Duration // when a member or an operator last committed it; 0: Kafka would have no offset
	reached   int64         // the offset of the unparked key that was furthest ahead, since the last commit
	onKafka   *int64        // the offset of Kafka's own group, after an export

	resets      []int64       // the offsets that the operator has asked for
	deletableTo time.Duration // until then a deletion of the operator may take effect
}

// firstOpen returns the offset of the first record that is not done, or the log end.
func (p *partition) firstOpen() int64 {
	first := p.end()
	for _, keys := range [][]*key{p.keys, p.nulls} {
		for _, k := range keys {
			first = min(first, k.firstOpen())
		}
	}
	return first
}

// foremost returns the highest offset of a key that is not parked.
func (p *partition) foremost() (offset int64) {
	for _, k := range p.keys {
		if k.view.frontier > offset && !k.isParked() {
			offset = k.view.frontier
		}
	}
	return offset
}

// takeCommit notes an accepted commit. It comes before the record is judged, and sees the parks from before it.
func (o *oracle) takeCommit(rec image.Record, outcome *image.Outcome) {
	if outcome.Code != image.None || outcome.Partitions != nil {
		return
	}
	switch r := rec.(type) {
	case *image.RangeCommit:
		for p := range o.w.kafka.partitions {
			c := partitionOf(r, p) // that of a former lane is empty
			if r.Group == groupName && c != nil && (c.Form != image.CommitFine || len(c.Entries) > 0) {
				p.view.committed, p.view.reached = o.w.now, 0
			}
		}
	case *image.OffsetCommit:
		for _, t := range r.Topics {
			for _, c := range t.Partitions {
				p := o.w.kafka.partition(t.Name, c.Partition)
				if p == nil || r.Group != groupName {
					continue
				}
				p.view.committed, p.view.reached = o.w.now, 0
				if r.Precondition.Simple && slices.Contains(p.view.resets, c.Offset) {
					o.takeReset(p, c.Offset)
				}
			}
		}
	}
}

// takeReset closes the records below an offset, except those of parked keys. The records from there on are owed again, unless a process
// may still have a position of its own.
func (o *oracle) takeReset(p *partition, to int64) {
	replays := (o.w.stopped() || o.w.paused() && o.w.now > o.w.lanes.faultsEnd) && p.cutWhen == 0 && o.w.ep.Setting.Retention > 0
	for at := p.start; at < p.end(); at++ {
		r := &p.records[at]
		switch {
		case at < to && o.wasParked(r.key):
		case at < to:
			r.done = true
		case replays && r.done:
			r.done, r.key.next = false, 0
			if r.null && !slices.Contains(p.nulls, r.key) {
				r.key.view = keyView{}
				p.nulls = append(p.nulls, r.key)
			}
		}
	}
	p.settleAll()
}

func (o *oracle) wasParked(k *key) bool {
	return slices.ContainsFunc(o.parks, func(s parkView) bool {
		return s.ID == k.part.topic.id && s.Partition == k.part.number && s.Slot == k.slot
	})
}

// judgePositions judges the offsets that plain clients see after a record, in a group of any kind.
func (o *oracle) judgePositions(rec image.Record) {
	for p := range o.w.kafka.partitions {
		v := &p.view
		offset, ok := o.offset(p)
		ok = ok && offset >= 0
		switch {
		case ok && (offset != v.storedAt || v.committed == o.w.now) && offset > p.firstOpen():
			o.checkOffset(p, offset, recordText(rec))
		case !ok && v.stored:
			o.judgeRemoval(p, rec)
		}
		v.stored, v.storedAt = ok, offset
		if _, parks := rec.(*image.ParkUpdate); parks && v.image.HasParks() { // the foremost key may be among them
			v.reached = 0
		}
		if ok && v.image != nil {
			v.reached = max(v.reached, p.foremost())
		}
	}
	switch {
	case o.image == nil:
		o.emptySince, o.hadMembers = 0, false
		clear(o.handed)
		clear(o.last)
	case len(o.image.Meta.Members) > 0:
		if o.emptySince > 0 {
			o.startedAt = o.w.now
		}
		o.emptySince, o.hadMembers = 0, true
	case o.emptySince == 0:
		o.emptySince = o.w.now
	}
}

// checkOffset judges one offset for all keys. After a truncation Kafka, too, keeps an offset that other records have taken.
func (o *oracle) checkOffset(p *partition, offset int64, after string) {
	if open := p.firstOpen(); offset > open && p.cutWhen == 0 {
		o.w.fail("passed over: the offset of %s is %d, and offset %d was never processed, after %s", p, offset, open, after)
	}
}

func (o *oracle) judgeRemoval(p *partition, rec image.Record) {
	v := &p.view
	switch {
	case o.deletes(p):
		o.w.stats.add(OffsetDeleted)
	case o.expiresOnKafka(p):
		o.w.stats.add(OffsetExpired)
	case v.committed > 0:
		o.w.fail("offset removed: %s loses the offset %d, which Kafka would keep, by %s", p, v.storedAt, recordText(rec))
	}
	v.committed, v.firstCommit = 0, 0
	v.reached = 0
	meaning{part: p, slots: keyrange.Whole()}.forget(0)
}

// deletes tells whether the operator has just asked for the deletion of an offset that is now gone.
func (o *oracle) deletes(p *partition) bool {
	_, kept := o.offset(p)
	return !kept && o.w.now < p.view.deletableTo
}

// expiresOnKafka is the rule of KIP-211. The coordinator counts from a proposal, and the oracle from its record.
func (o *oracle) expiresOnKafka(p *partition) bool {
	since, retention := p.view.committed, o.w.ep.Setting.Retention
	if o.hadMembers && o.emptySince > 0 {
		since = o.emptySince
	}
	read := slices.ContainsFunc(o.w.live, func(c *process) bool { return c.alive && c.judged() && c.member.reads(p) })
	return retention > 0 && !read && o.w.now+commandTime >= since+retention
}

// checkInLog judges one offset for a partition whose slots were apart. Below the log start, latest would pass the records of all keys for
// the loss of one.
func (o *oracle) checkInLog(p *partition, offset, logStart int64, reader string) {
	if offset < logStart && p.view.reached >= p.start && p.cutWhen == 0 {
		o.w.fail("out of range: %s gets offset %d of %s, whose log starts at %d, and other keys had reached %d", reader, offset, p, p.start, p.view.reached)
	}
}

// checkStart judges where a consumer begins a number, given the offset that it was told.
func (o *oracle) checkStart(h *numbered, told int64) {
	w, p := o.w, h.means.part
	var begun time.Duration
	for _, k := range p.keys {
		if h.means.slots.Has(k.slot) {
			begun = max(begun, k.begun)
			k.begun = w.now
		}
	}
	passed := slices.IndexFunc(p.keys, func(k *key) bool { return h.means.slots.Has(k.slot) && k.firstOpen() < told })
	switch {
	case h.outOfStep():
	case passed >= 0 && p.cutWhen == 0:
		w.fail("passed over: %s is told offset %d of %s, and offset %d was never processed", h.of, told, h.means, p.keys[passed].firstOpen())
	case !w.ep.Setting.Lanes.Latest:
	case told >= 0 && h.next > told && p.view.firstCommit == 0:
		h.means.skip(min(h.next, p.end())) // it resumes after a secured position: a case of docs/reference/losses.md
		h.means.waive(told, min(h.next, p.end()))
	case told >= 0 && !h.means.isLane():
		o.checkInLog(p, told, p.startAt(h.takenAt-2*w.ep.Setting.LogCheck), h.of.String())
	case told < 0 && begun > 0 && !w.lanes.kafkaReassigns(begun):
		w.fail("reset again: %s begins %s at its end, past any record of the pause, and Kafka would not have rebalanced", h.of, h.means)
	}
}

// kafkaReassigns tells whether Kafka's own group could assign a partition now: after a fault, or once for a change of members or topics.
// For a heartbeat after that change, an assignment may still belong to the one before.
func (l *laneWorld) kafkaReassigns(lastBegun time.Duration) bool {
	w, s := l.w, &l.w.ep.Setting
	return w.now <= l.faultsEnd || w.now <= w.changedAt+2*s.Session+s.Rebalance && lastBegun <= w.changedAt+s.Session/3
}
