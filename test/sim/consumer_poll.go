package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/keyrange"
)

// consumer is an unmodified consumer in a world with lanes. It knows partition numbers only, and reads whatever its daemon serves under
// them. One thread polls, handles the records of the poll, and rebalances between two polls.
type consumer struct {
	*process
	traits  Trait
	topics  []string
	maxPoll int

	daemon      *daemon
	tracks      mark.Tracks // of its connection to that daemon
	connections int         // how many it has closed
	failingOver bool

	noFetches bool // see [LaneSetting.NoFetches]
	failsNext bool // the next record is a bad one, which the application passes

	known      map[*topic]int32 // the highest partition count that Metadata has shown
	cachedTo   time.Duration    // see [LaneSetting.Caches]
	refreshing bool
	assigned   bool    // it has had an assignment
	assignedBy []int32 // as a classic leader: the partition counts by which it has assigned

	held    []*numbered
	former  []*numbered // given up, and still to be committed
	kept    []*numbered // given up for this rebalance, with their positions
	sought  []*numbered // see [Seeking]
	poll    []polled
	turn    int
	running *handler
	out     bool          // a commit is out
	final   bool          // it has committed for the rebalance that is due
	repeat  time.Duration // when unchanged offsets are committed again
}

// numbered is a partition number that a consumer holds, and its position there.
type numbered struct {
	of     *consumer
	topic  *topic
	number int32
	means  meaning // when it was assigned; only the oracle knows that

	next      int64             // the offset to fetch; -1: not known yet
	epoch     int32             // of the log, at the last fetch
	done      keyrange.Position // to be committed; offset -1: nothing
	told      int64             // the last commit that was answered without an error
	stored    int64             // likewise, while the member was sure to hold the number
	first     int64             // its first fetch offset
	served    int64             // the position after the last response
	takenAt   time.Duration
	fetched   bool
	revoked   bool
	inherited bool          // from the static member that its consumer has replaced, under another client id perhaps
	withheld  time.Duration // until then the daemon serves nothing, after a truncation
	refusable bool          // Kafka would have refused its last commit, too

	challenged bool    // OffsetFetch has told it an offset that the group had not stored
	straggles  bool    // others have lanes of this whole partition, since it has passed its challenge
	claiming   bool    // its fetch waits for the verdict of the leader
	unplaced   bool    // its reset policy has yet to show in a fetch that is served
	wish       int64   // by how many offsets it seeks forward before the next poll
	buffer     []int64 // of a sink: the records that it has handled and not written
	bufferFrom int64   // the offset at which they began
}

// polled is a record of a poll.
type polled struct {
	from   *numbered
	offset int64
	epoch  int32             // of the log, when it was fetched
	after  keyrange.Position // the position that follows it
}

// slowHandler is how long a record of the slow key takes.
const slowHandler = 1500 * time.Millisecond

func (m *consumer) has(t Trait) bool { return m.traits&t != 0 }

func (m *consumer) reads(p *partition) bool {
	return slices.ContainsFunc(m.held, func(h *numbered) bool { return h.means.part == p })
}

// idle tells whether the thread is between two polls.
func (m *consumer) idle() bool { return m.running == nil && len(m.poll) == 0 && !m.inTxn }

func (m *consumer) pump() {
	for m.running == nil && len(m.poll) > 0 {
		m.handleNext()
	}
	if !m.idle() || !m.alive {
		return
	}
	m.seekAsWished()
	if m.assignedBy != nil && !slices.Equal(m.assignedBy, m.counts()) {
		m.wantJoin()
	}
	switch {
	case m.stand == leaving:
		if m.depart() {
			m.held = nil
			m.sayGoodbye()
		}
	case m.beats != nil && !m.beats.reconcile():
	case m.stand == joining && (m.rejoin || m.eager):
	case m.producer != nil:
		m.transact()
	default:
		m.pollNext()
	}
}

// pollNext fetches the numbers in turn, until one has records.
func (m *consumer) pollNext() {
	for range m.held {
		m.turn++
		h := m.held[m.turn%len(m.held)]
		offsets, to, ok := h.fetch(m.maxPoll)
		if !ok {
			continue
		}
		p := h.means.part
		if h.next = to; len(offsets) == 0 && !m.has(TraitRecordsOnly) && to > h.done.Offset {
			h.done = p.position(to)
		}
		for _, o := range offsets {
			m.poll = append(m.poll, polled{from: h, offset: o, epoch: p.epoch(), after: p.position(o + 1)})
		}
		if len(m.poll) > 0 {
			m.pump()
			return
		}
	}
}

func (m *consumer) handleNext() {
	r := m.poll[0]
	m.poll = m.poll[1:]
	h, p := r.from, r.from.means.part
	if p.topic.gone || r.offset < p.start || r.offset >= p.forkedAt(r.epoch) || !m.judged() { // nothing is judged of it
		h.done = r.after
		return
	}
	if m.crashesOn(&p.records[r.offset]) {
		return
	}
	if m.failsNext {
		m.passBadRecord(r)
		return
	}
	m.running = m.handle(p.records[r.offset].key, r.offset, "", 0, func(*handler) {
		m.running, h.done = nil, r.after
		if m.isSink() { // it repeats what it has dropped, so its rows are judged instead
			h.collect(r.offset)
		} else if r.offset < p.forkedAt(r.epoch) {
			p.records[r.offset].receipt = receipt{h, m.w.now}
		}
	})
}

// fetch returns at most so many records, and the position after the response. ok is false if there is no response.
func (h *numbered) fetch(most int) (offsets []int64, to int64, ok bool) {
	m, w := h.of, h.of.w
	if h.next < 0 || h.revoked || h.topic.gone || !m.knows(h) || h.unfetched() {
		return nil, 0, false
	}
	if m.daemon.ledger == nil {
		m.failOver()
		return nil, 0, false
	}
	if !h.fetched {
		h.first = h.next
	}
	if !h.fetched && (w.ep.Setting.Lanes.ParkAfter > 0 || w.ep.Setting.Lanes.Retries) {
		w.lanes.fetchers = append(w.lanes.fetchers, h)
	}
	h.fetched = true
	served := resolve(m.daemon.tables, h.topic, h.number)
	if _, ok := m.daemon.tables.ByID(h.topic.id).Served(h.number, m.daemon.partitions(h.topic)); served.isLane() && !ok {
		served = meaning{}
	}
	if served != h.means || served.part == nil {
		w.lanes.checkServed(h, served)
		return nil, 0, false
	}
	p, limit := served.part, served.part.end()
	h.crossEpochs()
	var fenced *mark.Fetch
	switch table := m.daemon.tables.ByID(h.topic.id); {
	case served.isLane() && w.now < h.withheld:
		return nil, 0, false
	case served.isLane():
		if fenced = h.admit(); fenced == nil || h.outOfRange(fenced) {
			return nil, 0, false
		}
		if held, ok := table.HeldAt(m.client, lane.Lane{Partition: p.number, Range: served.slots}, w.time().UnixMilli()); ok {
			limit = min(limit, held)
		}
	case table.Withholds(m.client, p.number, h.next, w.time().UnixMilli()):
		return nil, 0, false
	default:
		w.lanes.checkUnheld(h)
	}
	h.unplaced = false
	if to = max(h.next, p.start); to >= limit && to == h.next {
		return nil, 0, false
	}
	if most = m.allowed(most); most == 0 {
		return nil, 0, false
	}
	for ; to < limit && len(offsets) < most; to++ {
		if served.slots.Has(p.records[to].key.slot) {
			offsets = append(offsets, to)
		}
	}
	if served.isLane() {
		m.daemon.serve(p, to)
		fenced.Reached = to
		m.daemon.note(fenced)
	}
	h.served = to
	w.lanes.charge(len(offsets))
	if w.lanes.delivered(h, offsets); len(offsets) > 0 {
		h.seekByHabit(SeeksAfterPoll)
	}
	return offsets, to, true
}

// outOfRange answers some fetches of a lane below the log start with OFFSET_OUT_OF_RANGE, after which the consumer goes to the log start.
func (h *numbered) outOfRange(f *mark.Fetch) bool {
	m, p := h.of, h.means.part
	if h.next >= p.start || m.w.ep.Setting.Lanes.Latest || m.dice.chance(500) {
		return false
	}
	f.OutOfRange = true
	m.daemon.note(f)
	h.next, h.unplaced = p.start, true
	m.wake(m.again())
	return true
}

// crossEpochs handles a new leader epoch. The reader of a whole partition notices a truncation (KIP-320). That of a lane does not: the
// daemon withholds its records for a minute, unless it is another daemon than before.
func (h *numbered) crossEpochs() {
	m, p := h.of, h.means.part
	fork := p.forkedAt(h.epoch)
	switch {
	case h.epoch == p.epoch() || h.next <= fork:
	case !h.means.isLane():
		if h.next = fork; h.done.Offset > fork {
			h.done = p.position(fork)
		}
	case m.dice.chance(700):
		h.withheld = m.w.now + time.Minute
	}
	h.epoch = p.epoch()
}

// stallEnd stands for the ten minutes after which sarama reads Metadata again.
const stallEnd = 20 * time.Second

// knows tells whether Metadata has shown a number, and asks again if not.
func (m *consumer) knows(h *numbered) bool {
	if h.number < m.known[h.topic] || !h.means.isLane() {
		return true
	}
	if !m.refreshing {
		wait, since := m.dice.between(10*time.Millisecond, time.Second), m.w.now
		if m.has(TraitStalls) {
			wait = stallEnd
			m.w.lanes.stalled(h, since)
		}
		m.refreshing = true
		m.after(wait, func() {
			if m.has(TraitStalls) {
				m.w.lanes.stalled(h, since)
			}
			m.refreshing = false
			m.refresh()
			m.goOn()
		})
	}
	return false
}

// refresh reads Metadata. Like franz-go, the consumer ignores a count that falls.
func (m *consumer) refresh() {
	if m.w.ep.Setting.Lanes.Caches && m.w.now < m.cachedTo {
		return
	}
	m.cachedTo = m.w.now + 5*time.Second
	for _, t := range m.w.kafka.topics {
		if t != nil {
			m.known[t] = max(m.known[t], m.daemon.shown(t, m.client))
		}
	}
}

// counts returns the real partition counts that a classic leader watches.
func (m *consumer) counts() []int32 {
	counts := []int32{int32(m.w.kafka.nextID)}
	for _, t := range m.w.kafka.topics {
		if t != nil {
			counts = append(counts, m.daemon.tables.ByID(t.id).Real(int32(len(t.parts))))
		}
	}
	return counts
}
