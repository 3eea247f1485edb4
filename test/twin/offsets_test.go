package twin

import (
	"fmt"
	"slices"
	"time"
)

// commit is an offset that a reader has committed.
type commit struct {
	position
	basis int32 // as in cursor
}

// commit commits the reader's positions.
func (r *run) commit(rd *reader) {
	offsets := map[int32]position{}
	for _, c := range r.ready(rd) {
		c.commit = &commit{c.position, c.basis}
		if !rd.epochs {
			c.commit.epoch = -1
		}
		offsets[c.partition] = c.commit.position
	}
	if len(offsets) > 0 {
		r.daemons.commit(rd.client, rd.name, offsets)
		r.note("%s: commit %v", rd.name, offsets)
	}
}

// audit checks that a consumer which starts at the group's offsets skips no record that the reader had yet to read when it committed.
func (r *run) audit(rd *reader) {
	if !slices.ContainsFunc(rd.cursors, func(c *cursor) bool { return c.commit != nil }) {
		return
	}
	r.auditOffsets(rd, nil)
	var partitions []int32
	for _, c := range rd.cursors {
		partitions = append(partitions, c.partition)
	}
	r.auditOffsets(rd, partitions)
}

// auditOffsets fetches the offsets of some partitions, as a consumer does, or with nil all offsets, as a tool does.
func (r *run) auditOffsets(rd *reader, partitions []int32) {
	stored := r.daemons.committed(rd.client, rd.name, partitions)
	r.note("%s: for the partitions %v the group has %v", rd.name, partitions, stored)
	for _, c := range rd.cursors {
		got, ok := stored[c.partition]
		switch h := r.logOf(c.partition); {
		case !ok && c.commit != nil:
			r.differs("%v committed %v for partition %d, and the group has no offset", rd, c.commit.position, c.partition)
		case !ok:
		case c.commit == nil: // the daemon has given the group its first offset
			r.checkAdvance(rd, c.partition, &commit{position: position{min(h.deleted, got.offset), -1}, basis: h.epoch}, got)
		case got != c.commit.position:
			r.checkAdvance(rd, c.partition, c.commit, got)
		}
		advanced := ok && (c.commit == nil || got.offset > c.commit.offset)
		if h := r.logOf(c.partition); advanced && partitions != nil && h.firstVisible(c.partition, max(got.offset, h.start), got.offset+1, rd.committed) != nil {
			if c.commit == nil && r.layout.added(c.partition) && got.offset <= h.start {
				r.tally.allow(allowAddedAtStart)
				continue
			}
			r.differs("%v: partition %d is advanced to the record at %d, which a client that resumes after its offset skips", rd, c.partition, got.offset)
		}
	}
}

// checkAdvance checks the offset by which the daemon has replaced a commit.
func (r *run) checkAdvance(rd *reader, partition int32, c *commit, got position) {
	r.tally.seen[eventAdvanced]++
	h := r.logOf(partition)
	unread := func(from, to int64) *entry { return h.firstVisible(partition, from, to, rd.committed) }
	fail := func(format string, args ...any) {
		r.differs("%v committed %v for partition %d, and the group has %v: %s", rd, c.position, partition, got, fmt.Sprintf(format, args...))
	}
	// A consumer that checks leader epochs would read on at from by its own commit, and reads on at to.
	from, to := h.surviving(c.offset, c.basis), got.offset
	if got.offset < from {
		fail("records are repeated")
	}
	if c.epoch < 0 {
		from = c.offset
	}
	if got.epoch >= 0 {
		to = h.surviving(to, got.epoch)
	}
	// Once Kafka has deleted the truncation point, the reader's own epoch takes it back no further than to the log start.
	if own := min(c.offset, h.start); unread(from, min(own, to)) != nil {
		r.tally.allow(allowDoubtTruncated)
		from = own
	}
	if e := unread(from, to); e != nil {
		fail("that passes the record at %d", e.offset)
	}
	// Other consumers rely on the daemon to take the advance back.
	if e := unread(max(to, c.offset, h.start), got.offset); e != nil {
		fail("%v after a truncation, that still passes the record at %d", time.Since(h.truncated), e.offset)
	}
}
