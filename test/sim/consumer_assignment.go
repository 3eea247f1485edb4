package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// forgotten tells whether the consumer drops a number of a deleted topic by itself. A classic member knows a lane by the topic's name only, and
// keeps it.
func (h *numbered) forgotten() bool { return h.topic.gone && (h.of.beats != nil || !h.means.isLane()) }

// revokeOthers marks the numbers that an assignment leaves out as revoked, and reports whether there are any.
func (m *consumer) revokeOthers(assigned []image.PartitionSet) (some bool) {
	for _, h := range m.held {
		h.revoked = h.revoked || h.forgotten() || !slices.ContainsFunc(assigned, func(s image.PartitionSet) bool {
			return s.Topic == h.topic.name && slices.Contains(s.Partitions, h.number)
		})
		if some = some || h.revoked; h.topic.gone && !h.revoked {
			m.w.lanes.checkKept(h)
		}
	}
	return some
}

// take begins to hold the numbers of an assignment that are new, and reports whether there are any.
func (m *consumer) take(assigned []image.PartitionSet) bool {
	before := len(m.held)
	for _, s := range assigned {
		t := m.w.kafka.byName(s.Topic)
		for _, n := range s.Partitions {
			if t == nil || slices.ContainsFunc(m.held, func(h *numbered) bool { return h.topic.name == t.name && h.number == n && !h.forgotten() }) {
				continue
			}
			h := &numbered{of: m, topic: t, number: n, means: resolve(m.w.lanes.tables, t, n), next: -1, done: position(-1, -1), told: -1}
			h.takenAt = m.w.now
			h.inherited = m.instance != nil && !m.assigned
			m.w.lanes.checkAssigned(h)
			h.keepPosition()
			m.held = append(m.held, h)
		}
	}
	m.assigned, m.kept = true, nil
	m.fetchOffsets(slices.Clone(m.held[before:]))
	return len(m.held) > before
}

// keepPosition goes on without an OffsetFetch if the consumer has held the number before this rebalance. See [LaneSetting.KeepsPositions].
func (h *numbered) keepPosition() {
	if i := slices.IndexFunc(h.of.kept, h.sameNumber); i >= 0 {
		was := h.of.kept[i]
		h.next, h.first = was.next, was.next
		h.done, h.told = was.done, was.told
		h.epoch, h.challenged = was.epoch, was.challenged
		h.unplaced = was.unplaced
	}
}

// giveUp drops the revoked numbers, or all.
func (m *consumer) giveUp(all bool) {
	m.final = false
	m.held = slices.DeleteFunc(m.held, func(h *numbered) bool {
		if h.revoked = h.revoked || all || h.forgotten(); h.revoked && h.done.Offset >= 0 && m.has(TraitLate|TraitMap) {
			m.former = slices.DeleteFunc(m.former, h.sameNumber)
			m.former = append(m.former, h)
		}
		return h.revoked
	})
}

func (h *numbered) sameNumber(o *numbered) bool { return h.topic == o.topic && h.number == o.number }

// lost drops everything without a commit.
func (m *consumer) lost() {
	for _, h := range m.held {
		h.refusable = h.refusable || m.w.lanes.lately(m.w.lanes.classicAt)
	}
	m.poll, m.kept = nil, nil
	m.giveUp(true)
}

// byTopic lists the numbers by topic, in order.
func byTopic(all []*numbered) (sets []image.PartitionSet, ids []image.TopicID) {
	for _, h := range all {
		i := slices.Index(ids, h.topic.id)
		if i < 0 {
			i, sets, ids = len(ids), append(sets, image.PartitionSet{Topic: h.topic.name}), append(ids, h.topic.id)
		}
		at, _ := slices.BinarySearch(sets[i].Partitions, h.number)
		sets[i].Partitions = slices.Insert(sets[i].Partitions, at, h.number)
	}
	return sets, ids
}

// fetchOffsets asks where to begin, until it knows.
func (m *consumer) fetchOffsets(of []*numbered) {
	of = slices.DeleteFunc(of, func(h *numbered) bool { return h.next >= 0 || h.revoked || h.topic.gone || h.means.part == nil })
	if len(of) == 0 {
		return
	}
	sets, ids := byTopic(of)
	f := event.Fetch{ClientID: &m.client.ID, ClientHost: m.client.Host, RequireStable: m.producer != nil, Groups: []event.FetchGroup{{Group: m.group, MemberEpoch: -1, Topics: sets, IDs: ids}}}
	sent := m.w.now
	m.conn.send("fetch", func(id event.ReqID) event.Event { f.Req = id; return f }, m.w.ep.Setting.Session/2, func(res event.Result) {
		if r, ok := res.(event.FetchResult); ok {
			for _, t := range r.Groups[0].Topics {
				for _, p := range t.Partitions {
					i := slices.IndexFunc(of, func(h *numbered) bool { return h.topic.name == t.Topic && h.number == p.Partition })
					if p.Code == image.None && !of[i].revoked && !of[i].topic.gone {
						of[i].checkMetadata(&p)
						of[i].begin(position(p.Offset, p.LeaderEpoch), sent)
					}
				}
			}
		}
		if slices.ContainsFunc(of, func(h *numbered) bool { return h.next < 0 }) {
			m.after(3*m.again(), func() { m.fetchOffsets(of) })
		}
		m.goOn()
	})
}

// begin takes the committed offset of an OffsetFetch that was sent at some time.
func (h *numbered) begin(at keyrange.Position, sent time.Duration) {
	m, p := h.of, h.means.part
	h.challenged, h.unplaced = h.isChallenge(at.Offset, sent), at.Offset < 0
	switch {
	case at.Offset < 0 && m.w.ep.Setting.Lanes.Latest:
		h.next = p.end()
	case at.Offset < 0:
		h.next = p.start
	case m.commitsLastProcessed() && at.Offset > 0: // 0 may be the start of a new partition, which has no offset before it
		h.next = at.Offset + 1
		if at.Offset == p.end() && m.w.ep.Setting.Lanes.Latest { // out of range
			h.next = p.end()
		}
	case h.means.isLane() || h.challenged || m.w.ep.Setting.Lanes.StaleEpochs:
		h.next = at.Offset
	default:
		h.next = p.validate(at)
	}
	if h.epoch = p.epoch(); !m.has(TraitRecordsOnly) {
		h.done = position(h.next, keyrange.NoLeaderEpoch)
		if !h.means.isLane() {
			h.done = p.position(h.next)
		}
	}
	h.told, h.first = at.Offset, h.next
	m.w.lanes.checkBegin(h, at.Offset, sent)
	if h.seekByHabit(SeeksAtAssignment); m.isSink() {
		h.openSink()
		h.first = h.next
	}
}
