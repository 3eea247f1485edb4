package twin

import "slices"

// commit commits the reader's positions.
func (r *run) commit(rd *reader) {
	offsets := map[int32]position{}
	for _, c := range r.ready(rd) {
		c.commit = &cursor{position: c.position, basis: c.basis}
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
	stored := r.daemons.committed(rd.client, rd.name)
	r.note("%s: the group has %v", rd.name, stored)
	for _, c := range rd.cursors {
		h, commit := r.logOf(c.partition), c.commit
		got, ok := stored[c.partition]
		if commit == nil && !ok || commit != nil && got == commit.position && ok {
			continue
		}
		if commit == nil { // the daemon has given the group its first offset
			commit = &cursor{position: position{min(h.start, got.offset), -1}, basis: h.epoch}
		}
		from, to := h.surviving(commit.offset, commit.basis), got.offset
		if !ok || got.offset < from {
			r.differs("%v committed %v for partition %d, and the group has %v", rd, commit.position, c.partition, got)
		}
		r.tally.seen[eventAdvanced]++
		if commit.epoch < 0 {
			from = commit.offset // as at a topic, nothing tells that it was truncated
		}
		if got.epoch >= 0 {
			to = h.surviving(to, got.epoch)
		}
		if cut := max(from, h.surviving(h.start, commit.basis)); h.firstVisible(c.partition, from, cut, rd.committed) == nil &&
			h.firstVisible(c.partition, cut, min(to, h.start), rd.committed) != nil {
			r.tally.allow(allowDoubtTruncated)
			from = h.start
		}
		if e := h.firstVisible(c.partition, from, to, rd.committed); e != nil {
			r.differs("%v committed %v for partition %d; the daemon advanced it to %v, past the record at %d", rd, commit.position, c.partition, got, e.offset)
		}
		if h.firstVisible(c.partition, max(to, commit.offset), got.offset, rd.committed) != nil {
			r.tally.allow(allowAdvancedTruncated)
		}
	}
}
