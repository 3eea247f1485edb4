package sim

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The rule of delivery: no stored offset passes a record that was never delivered to a member of the group. The oracle knows which records
// each fetch has returned and to whom. It knows nothing of marks, grants or findings.
//
// A record need not be delivered if retention has deleted it or an operator has named it. Besides, a member may pass it in three ways,
// which are its own doing:
//
//   - It seeks past the record while it reads the whole partition, as it could on Kafka.
//   - It has been told no offset, or OFFSET_OUT_OF_RANGE, and begins after the record. That is a reset policy, as on Kafka.
//   - It seeks past the record on a lane, and the operator has given --force.
//
// Nothing else excuses a record: no election, no crash of a daemon, and no fetch of another group.

// deliveries is what the oracle knows of the applications of the judged group.
type deliveries struct {
	judged     bool // the episode has no workers, truncations or resets, which have rules of their own
	suspicious bool // a member has sought forward or to an offset of its own, so the group may get a finding
	// neighbourSought says the same of the other group.
	neighbourSought bool
	accused         bool   // it has got one
	consent         bool   // a sink may rightly get lanes, so its rows are not judged
	sinkPassed      bool   // its stored offset was the chosen one of a challenge
	sinkLane        string // describes its first lane otherwise
}

// delivered notes the records of a response.
func (l *laneWorld) delivered(h *numbered, offsets []int64) {
	if !h.of.judged() {
		return
	}
	for _, o := range offsets {
		h.means.part.records[o].delivered = true
	}
}

// checkDeliveries judges the stored offsets after a record of the log.
func (l *laneWorld) checkDeliveries(rec image.Record) {
	if !l.judged {
		return
	}
	l.w.oracle.present()
	for p := range l.w.kafka.partitions {
		l.checkDelivered(p, rec)
	}
}

func (l *laneWorld) checkDelivered(p *partition, rec image.Record) {
	v := &p.view
	for v.undelivered = max(v.undelivered, p.start); v.undelivered < p.end() && !p.records[v.undelivered].due(); {
		v.undelivered++
	}
	if v.image == nil {
		return
	}
	high, _ := v.image.Frontier.High(keyrange.Whole())
	for o := v.undelivered; o < min(high.Offset, p.end()); o++ {
		if r := &p.records[o]; r.due() && v.image.Frontier.At(r.key.slot).Offset > o {
			l.w.fail("undelivered: the stored offset %d passes offset %d of %s, which no member has been sent, after %s",
				v.image.Frontier.At(r.key.slot).Offset, o, p, recordText(rec))
			return
		}
	}
}

// due tells whether the record has yet to be delivered.
func (r *record) due() bool { return !r.delivered && !r.waived && !r.named }

// soughtForward takes a seek from the present position. On a lane it gives up only what has been delivered.
func (l *laneWorld) soughtForward(h *numbered, to int64) {
	if !h.of.judged() {
		l.neighbourSought = true
		return
	}
	l.suspicious = true
	if !h.means.isLane() || h.unplaced || l.forced {
		h.means.waive(h.next, to)
	} else if slices.ContainsFunc(h.means.part.records[h.next:to], func(r record) bool { return r.due() && h.means.slots.Has(r.key.slot) }) {
		l.w.stats.add(SoughtPastUndelivered)
	}
	l.passedDelivered(h, h.next, to)
}

// waive takes the records of the slots in [from, to) out of those that must be delivered.
func (m meaning) waive(from, to int64) {
	for o := from; o < to; o++ {
		if r := &m.part.records[o]; m.slots.Has(r.key.slot) {
			r.waived = true
		}
	}
}

// passedDelivered takes the records in [from, to) that the application has had, or has waived, out of those that must be processed.
func (l *laneWorld) passedDelivered(h *numbered, from, to int64) {
	p := h.means.part
	for o := from; o < to && h.of.judged(); o++ {
		if r := &p.records[o]; h.means.slots.Has(r.key.slot) && (r.delivered || r.waived) {
			r.done = true
		}
	}
	p.settleAll()
}

// soughtStored takes the seek of a sink to its stored offset. No test can find a sink whose offset equals the chosen one. The weaker test,
// with the real commit, is allowed only if the log has no room below that, or while a daemon is gone.
func (l *laneWorld) soughtStored(h *numbered, to int64) {
	l.suspicious = l.suspicious || to != h.next
	p := h.means.part
	if !h.means.isLane() {
		l.sinkPassed = l.sinkPassed || h.challenged && to == h.told
		p.view.hidden = !h.challenged && (h.told <= p.start+1 || l.goneTo > 0 && l.lately(l.goneTo))
	}
}

// grantedToSink notes that a sink has got a lane. A partition without a commit is split without a test.
func (l *laneWorld) grantedToSink(h *numbered) {
	v := &h.means.part.view
	if l.modes[groupName] == lane.NoMerge || l.sinkPassed || v.hidden || v.firstCommit == 0 {
		l.consent = true
	} else if l.sinkLane == "" && !l.consent {
		l.sinkLane = fmt.Sprintf("%s was assigned %s at %v", h.of, h.means, l.w.now)
	}
}

// checkWritten judges a row: as on Kafka, a sink writes each record once, in the order of its key.
func (l *laneWorld) checkWritten(h *numbered, offset int64) {
	p := h.means.part
	r := &p.records[offset]
	at, _ := slices.BinarySearch(r.key.offsets, offset)
	switch {
	case l.consent:
	case r.sunk:
		l.w.fail("written twice: %s writes offset %d of %s again, under number %d", h.of, offset, p, h.number)
	case at > 0 && !p.records[r.key.offsets[at-1]].sunk:
		l.w.fail("dropped: %s writes offset %d of %s, and offset %d of its key was never written", h.of, offset, p, r.key.offsets[at-1])
	}
	r.sunk = true
	l.w.stats.add(RowWritten)
}

// unwritten returns the first record that a sink has yet to write; -1 if there is none. l may be nil.
func (l *laneWorld) unwritten(p *partition) int {
	if l == nil || l.w.ep.Setting.Lanes.Sink == NoSink || l.consent {
		return -1
	}
	return slices.IndexFunc(p.records, func(r record) bool { return !r.sunk })
}
