package sim

import (
	"slices"
)

// Applications move their position at any time: back, past a bad record, by a few records, or to the log end.

// Seeking is a habit of all consumers of an episode. It concerns each number that their process has not had before, so on Kafka it strikes
// once for each partition, and with lanes at every split.
type Seeking uint8

// The habits.
const (
	SeeksNever        Seeking = iota
	SeeksAtAssignment         // to the log end, before the first fetch
	SeeksAfterPoll            // to the log end, after the first poll that has returned records
)

// toEnd is a distance that reaches the log end.
const toEnd = 1 << 40

// wishSeek makes the consumer seek forward in one of its numbers between two polls, by so many offsets. It prefers a lane.
func (m *consumer) wishSeek(by int64, which int) {
	choice := slices.DeleteFunc(slices.Clone(m.held), func(h *numbered) bool { return !h.means.isLane() })
	if len(choice) == 0 {
		choice = m.held
	}
	if len(choice) > 0 {
		choice[which%len(choice)].wish = by
		m.goOn()
	}
}

// seekByHabit wishes a seek to the log end, if the number is new to the process and the moment is that of the habit.
func (h *numbered) seekByHabit(moment Seeking) {
	m := h.of
	if m.w.ep.Setting.Lanes.Seeking == moment && !m.w.lanes.reformed && !slices.ContainsFunc(m.sought, h.sameNumber) {
		m.sought = append(m.sought, h)
		h.wish = toEnd
	}
}

// seekAsWished carries out the wishes, between two polls. Half of the seeks are committed at once, before any fetch shows them.
func (m *consumer) seekAsWished() {
	for _, h := range m.held {
		if h.wish == 0 || h.next < 0 || h.revoked || h.topic.gone {
			continue
		}
		to := min(h.next+h.wish, h.means.part.end())
		// At the start of a grant that is no seek, but the habit of [LaneSetting.LastProcessed]. A kept position may begin the next grant.
		resumesAfter := to == h.next+1 && (h.served == 0 || m.w.ep.Setting.Lanes.KeepsPositions)
		if h.wish = 0; to <= h.next || resumesAfter || m.w.lanes.reformed || m.hiddenByNeighbours() {
			continue
		}
		m.w.lanes.soughtForward(h, to)
		if h.moveTo(to); m.dice.chance(500) {
			m.commit()
		}
	}
}

// hiddenByNeighbours tells whether the consumer is of the judged group, and the other group has the same client id and host. The daemon
// cannot tell which of the two it has served, so the fence does not hold for such a consumer. In those episodes only the other group seeks
// forward, and the judged one must not suffer from that.
func (m *consumer) hiddenByNeighbours() bool {
	s := &m.w.ep.Setting.Lanes
	return m.judged() && s.Neighbours > 0 && s.Clients > 0
}

// moveTo seeks. The records that the consumer has fetched and not yet handled are dropped.
func (h *numbered) moveTo(offset int64) {
	m := h.of
	if m.w.trace != nil {
		m.w.trace("%s seeks from %d to %d in number %d", m, h.next, offset, h.number)
	}
	m.poll = slices.DeleteFunc(m.poll, func(r polled) bool { return r.from == h })
	h.challenged = h.challenged && offset == h.next
	h.next, h.done = offset, h.means.part.position(offset)
}

// passBadRecord gives up a record that has failed, as Spring's error handler does: it seeks to the offset after it.
func (m *consumer) passBadRecord(r polled) {
	m.failsNext = false
	m.w.lanes.passedDelivered(r.from, r.offset, r.offset+1)
	m.w.stats.add(BadRecordPassed)
	r.from.moveTo(r.offset + 1)
}

// rewind seeks back by so many offsets in all numbers, and commits that.
func (m *consumer) rewind(by int64) {
	if m.stand != settled || m.out || !m.idle() {
		return
	}
	for _, h := range m.held {
		if p := h.means.part; h.next >= 0 && !h.revoked && h.mayRewind() && h.epoch == p.epoch() && h.next <= p.end() && max(h.next-by, p.start) < h.next {
			h.moveTo(max(h.next-by, p.start))
			h.stored = min(h.stored, h.next)
			m.w.stats.add(Rewind)
			if m.judged() {
				h.means.forget(h.next)
			}
		}
	}
	m.sendCommit()
}

// mayRewind is false until a fetch has been served. Such a seek is that of a sink, and rightly fails a challenge.
func (h *numbered) mayRewind() bool { return h.served > 0 }
