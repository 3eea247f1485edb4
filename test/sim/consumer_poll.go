package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// consumer is an unmodified consumer in a world with lanes. It knows partition numbers only, and reads whatever its daemon serves under
// them. One thread polls, handles the records of the poll, and rebalances between two polls.
type consumer struct {
	*process
	traits  Trait
	topics  []string
	maxPoll int
	daemon  *daemon

	noFetches bool // see [LaneSetting.NoFetches]

	known      map[*topic]int32 // the highest partition count that Metadata has shown
	cachedTo   time.Duration    // see [LaneSetting.Caches]
	refreshing bool
	assigned   bool    // it has had an assignment
	assignedBy []int32 // as a classic leader: the partition counts by which it has assigned

	held    []*numbered
	former  []*numbered // given up, and still to be committed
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
	m.running = m.handle(p.records[r.offset].key, r.offset, "", 0, func(*handler) {
		m.running, h.done = nil, r.after
		if r.offset < p.forkedAt(r.epoch) {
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
	if !h.fetched && w.ep.Setting.Lanes.ParkAfter > 0 {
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
	if served.isLane() {
		if held, ok := m.daemon.tables.ByID(h.topic.id).HeldAt(m.client, lane.Lane{Partition: p.number, Range: served.slots}, w.time().UnixMilli()); ok {
			limit = min(limit, held)
		}
	} else if m.daemon.tables.ByID(h.topic.id).HoldsWhole(m.client, p.number, w.time().UnixMilli()) {
		limit = 0
	}
	if to = max(h.next, p.start); to >= limit && to == h.next || w.now < h.withheld {
		return nil, 0, false
	}
	for ; to < limit && len(offsets) < most; to++ {
		if served.slots.Has(p.records[to].key.slot) {
			offsets = append(offsets, to)
		}
	}
	if served.isLane() {
		m.daemon.serve(p, to)
	}
	h.served = to
	return offsets, to, true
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
