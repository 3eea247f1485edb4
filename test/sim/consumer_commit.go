package sim

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// ready is true between two polls, after the last commit of what the consumer gives up.
func (m *consumer) ready() bool {
	if !m.idle() {
		return false
	}
	if !m.out && !m.final && m.gen > 0 && m.producer == nil && !m.has(TraitCareless|TraitLate) {
		m.final = true
		m.sendCommit()
	}
	return !m.out
}

func (m *consumer) depart() bool { return m.ready() }

func (m *consumer) commit() {
	m.flushIdle()
	if !m.out && m.gen > 0 && m.stand == settled && m.producer == nil {
		m.sendCommit()
	}
}

// due returns the numbers to commit.
func (m *consumer) due() (due []*numbered) {
	again := m.w.now >= m.repeat
	if again {
		m.repeat = m.w.now + repeatCommits
	}
	for _, h := range m.held {
		if h.next < 0 || h.topic.gone || h.unfetched() || h.uncommitted() {
			continue
		}
		ends := m.w.silent && m.idle() && (!h.means.isLane() || h.overtaken()) // no next record will move the offset
		if ends {
			h.done = h.means.part.position(min(h.next, h.means.part.forkedAt(h.epoch)))
		}
		if h.done.Offset >= 0 && (h.done.Offset != h.told || h.challenged || again && (!m.has(TraitRecordsOnly) || ends)) {
			due = append(due, h)
		}
	}
	if m.has(TraitMap) && (len(due) == 0 || m.w.silent) {
		return due
	}
	for _, h := range slices.Concat(m.held, m.former) {
		// An application whose number has changed its meaning must start anew: no coordinator can tell its commit from a right one.
		stale := h.topic.gone || resolve(m.w.lanes.tables, h.topic, h.number) != h.means
		if h.done.Offset >= 0 && !stale && !h.uncommitted() && (h.revoked || m.has(TraitMap)) && !slices.ContainsFunc(due, h.sameNumber) {
			due = append(due, h)
		}
	}
	if !m.has(TraitMap) {
		m.former = nil
	}
	return due
}

// overtaken tells whether the committed offset is below a record that the consumer has passed, as after a late commit.
func (h *numbered) overtaken() bool {
	p := h.means.part
	if p.view.image == nil {
		return true
	}
	low, _ := p.view.image.Frontier.Low(h.means.slots)
	passed := p.records[min(low.Offset, h.next, p.end()):min(h.next, p.end())]
	return slices.ContainsFunc(passed, func(r record) bool { return h.means.slots.Has(r.key.slot) })
}

// commitsLastProcessed is false in the last act, in which all offsets must reach the log end.
func (m *consumer) commitsLastProcessed() bool {
	return m.w.ep.Setting.Lanes.LastProcessed && !m.w.silent
}

// addNumber adds an offset to a commit. The topic has its id, as from version 10 on.
func (m *consumer) addNumber(c *event.Commit, h *numbered, at keyrange.Position) {
	if m.has(TraitNoEpochs) {
		at.LeaderEpoch = keyrange.NoLeaderEpoch
	}
	if m.w.ep.Setting.Lanes.StaleEpochs {
		at.LeaderEpoch = 0
	}
	if m.commitsLastProcessed() {
		at.Offset = max(0, at.Offset-1)
	}
	h.noteCommit(at.Offset)
	if n := len(c.Topics); n == 0 || c.Topics[n-1].ID != h.topic.id {
		c.Topics = append(c.Topics, image.OffsetTopic{Name: h.topic.name, ID: h.topic.id})
	}
	t := &c.Topics[len(c.Topics)-1]
	t.Partitions = append(t.Partitions, image.OffsetPartition{Partition: h.number, Offset: at.Offset, LeaderEpoch: at.LeaderEpoch, Metadata: m.metadata(at.Offset)})
}

// offsetNote begins metadata that is true of one offset only.
const offsetNote = "at "

// metadata returns nothing, a constant or a note of the offset, by the consumer's number.
func (m *consumer) metadata(offset int64) string {
	if m.w.ep.Setting.Lanes.Work { // a lane with notes is not halved
		return ""
	}
	switch m.number % 8 {
	case 1, 5:
		return m.id
	case 2:
		return offsetNote + strconv.FormatInt(offset, 10)
	}
	return ""
}

// checkMetadata judges that a lane's metadata comes with the offset that it was committed with.
func (h *numbered) checkMetadata(p *event.FetchedPartition) {
	if noted, ok := strings.CutPrefix(p.Metadata, offsetNote); ok && h.means.isLane() && noted != strconv.FormatInt(p.Offset, 10) {
		h.of.w.fail("metadata: %s is told offset %d with %q for number %d", h.of, p.Offset, p.Metadata, h.number)
	}
}

func inTopicOrder(all []*numbered) []*numbered {
	slices.SortStableFunc(all, func(a, b *numbered) int { return a.topic.place - b.topic.place })
	return all
}

func (m *consumer) sendCommit() {
	due := inTopicOrder(m.due())
	if len(due) == 0 {
		return
	}
	c := &event.Commit{Version: 10, Group: m.group, MemberID: m.id, InstanceID: m.instance, Generation: m.gen, Retention: -1}
	offsets := make([]int64, len(due))
	for i, h := range due {
		m.addNumber(c, h, h.done)
		if offsets[i] = h.done.Offset; !slices.Contains(m.held, h) {
			m.w.stats.add(FormerNumberCommitted)
		}
	}
	m.out = true
	sent := m.w.now
	m.conn.send("commit", served(c), m.w.ep.Setting.Session/2, func(res event.Result) {
		m.out = false
		if r, ok := res.(*event.CommitResult); ok && c.MemberID == m.id {
			code := m.committed(r, due, offsets)
			if m.beats == nil && code != image.None && c.Generation == m.gen {
				m.heard(code, sent)
			}
		}
		m.goOn()
	})
}

// committed takes the response to a commit, and returns an error of it. Java acts on the error of any partition.
func (m *consumer) committed(r *event.CommitResult, due []*numbered, offsets []int64) image.Code {
	l, code := m.w.lanes, r.Code
	if i := slices.IndexFunc(r.Partitions, func(c image.Code) bool { return c != image.None }); i >= 0 && code == image.None {
		code = r.Partitions[i]
	}
	for i, h := range due {
		if code != image.None {
			h.refusable = l.lately(l.classicAt)
			continue
		}
		if h.meetsInheritedChallenge() {
			h.told, h.refusable = offsets[i], true
			continue
		}
		if h.told = offsets[i]; slices.Contains(m.held, h) && m.w.oracle.excused(m.process) == "" && !h.mayBeGivenUp() {
			h.stored = h.storedOf(offsets[i])
		}
	}
	return code
}

// meetsInheritedChallenge tells whether the leader has changed since the consumer got a whole partition that has the hold of a challenge. The
// new one cannot know that the consumer was not told the chosen offset, and drops its commit.
func (h *numbered) meetsInheritedChallenge() bool {
	l, p := h.of.w.lanes, h.means.part
	return h.of.judged() && !h.means.isLane() && h.takenAt <= l.electedAt && l.tables.ByID(h.topic.id).ChallengeOf(groupName, p.number) != nil
}

// storedOf returns how far the group has got by a commit that was acknowledged. That of a member which has sought forward may be dropped.
func (h *numbered) storedOf(offset int64) int64 {
	l, pi := h.of.w.lanes, h.means.part.view.image
	if pi == nil || !l.suspicious {
		return offset
	}
	low, _ := pi.Frontier.Low(h.means.slots)
	return min(offset, low.Offset)
}

// transact puts a poll of each number into one transaction. Positions move only when it commits, so an abort needs no seek.
func (m *consumer) transact() {
	if m.out || !m.mayTransact() {
		return
	}
	c, again := m.newTxnCommit(), m.w.now >= m.repeatTxn
	if m.has(TraitAnonymous) {
		c.Version, c.MemberID, c.InstanceID, c.Generation = 2, "", nil, -1
	}
	var outputs []output
	var committed []func()
	for _, h := range inTopicOrder(m.held) {
		offsets, to, ok := h.fetch(4 * m.maxPoll)
		if !ok {
			to = h.next
		}
		if len(offsets) == 0 && (!again || h.next < 0 || h.revoked || to == h.told && !h.challenged && !h.overtaken()) {
			continue
		}
		for _, o := range offsets {
			if m.judged() && m.crashesOn(&h.means.part.records[o]) {
				return
			}
			outputs = append(outputs, output{h.means.part, o})
		}
		m.addNumber(c, h, h.means.part.position(to))
		committed = append(committed, func() { h.next, h.told = to, to })
	}
	if len(committed) == 0 {
		return
	}
	m.repeatTxn = m.w.now + repeatCommits
	m.runTxn(c, outputs, func() {
		if m.has(TraitAnonymous) {
			m.w.stats.add(AnonymousTxn)
		}
		for _, move := range committed {
			move()
		}
	})
}
