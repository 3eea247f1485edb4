package probe

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	after   = 10 * time.Second
	session = 12 * time.Second
	tick    = time.Second / 2
)

// fault is what a failing record does to a client.
type fault string

const (
	crashes fault = "crashes" // its session has to expire
	leaves  fault = "leaves"  // and is back at once
	seeks   fault = "seeks"   // its other lanes go on
	blocks  fault = "blocks"  // on all lanes, until they are revoked
	hangs   fault = "hangs"   // it still rebalances, until a liveness probe kills it
	filters fault = "filters" // it commits nothing for the record, and goes on
)

var faults = []fault{crashes, leaves, seeks, blocks, hangs}

type client struct {
	fault      fault
	batch      int           // of a poll
	eachRecord bool          // it notes its progress after each record, not after each poll
	interval   time.Duration // between commits
	every      int           // it commits only after so many records
	liveness   time.Duration // 0: a hang is for ever
	offByOne   bool          // it commits the offset of its last record
}

// held is a part that the member reads.
type held struct {
	Position
	next, done int64
}

// model is a group of one member at a time, whose assignment follows the probe at once.
type model struct {
	Probe
	client
	dice      *rand.Rand
	clock     time.Duration
	rate      int // records for each partition and second
	slots     [][]uint32
	frontiers []keyrange.Frontier
	cut       []Part
	bad       map[Culprit]bool
	down      func(now time.Duration) bool // all records fail; may be nil
	starved   bool                         // no fetch is answered
	told      []Event

	member         string // "": none
	holdings       []*held
	stuck, dead    bool
	changesAt      time.Duration // when the member dies, goes or comes; 0: never
	commitAt       time.Duration
	uncommitted    int
	failuresInside int // of the client, while a probe runs
}

func newModel(seed uint64, partitions int, c client) *model {
	m := &model{client: c, dice: rand.New(rand.NewPCG(seed, 1)), rate: 2, slots: make([][]uint32, partitions), bad: map[Culprit]bool{}, member: "first"}
	m.batch = cmp.Or(m.batch, 500)
	for p := range int32(partitions) {
		m.frontiers = append(m.frontiers, keyrange.NewFrontier(keyrange.Position{}))
		m.cut = append(m.cut, Part{Log{Topic: "t", Partition: p}, keyrange.Whole()})
	}
	m.run(after)
	return m
}

func (m *model) write(partition int32) Culprit {
	slot := m.dice.Uint32N(40) * 2654435761
	m.slots[partition] = append(m.slots[partition], slot)
	return Culprit{Log{Topic: "t", Partition: partition}, lane.Record{Offset: int64(len(m.slots[partition]) - 1), Slot: slot}}
}

// poison writes a batch with one bad record.
func (m *model) poison(size, at int) (bad Culprit) {
	for i := range size {
		if c := m.write(0); i == at {
			bad = c
		}
	}
	m.bad[bad] = true
	return bad
}

func (m *model) list(p Part, from, below int64, most int) (records []lane.Record) {
	for log := m.slots[p.Partition]; from < min(below, int64(len(log))) && len(records) < most; from++ {
		if p.Range.Has(log[from]) {
			records = append(records, lane.Record{Offset: from, Slot: log[from]})
		}
	}
	return records
}

// run ends early with a blame.
func (m *model) run(d time.Duration) {
	m.runUntil(d, func() bool { return false })
}

func (m *model) runUntil(d time.Duration, done func() bool) {
	for end := m.clock + d; m.clock < end && m.state != Parking && !done(); {
		m.clock += tick
		if m.clock%time.Second == 0 {
			for i := range m.rate * len(m.slots) {
				m.write(int32(i % len(m.slots)))
			}
			m.answer()
		}
		m.live()
		if m.member != "" && !m.dead {
			m.rebalance()
			m.poll()
		}
		m.step()
	}
}

func (m *model) answer() {
	for _, q := range m.Questions() {
		end := int64(len(m.slots[q.Partition]))
		a := Answer{Question: q, End: end, Next: end, Records: m.list(q.Part, q.From, end, q.Most)}
		if len(a.Records) > 0 {
			a.Next = a.Records[0].Offset
		}
		if m.starved {
			a.Took = after
		}
		m.Take(&a, m.clock)
	}
}

func (m *model) committed(p Part) int64 {
	low, _ := m.frontiers[p.Partition].Low(p.Range)
	return low.Offset
}

func (m *model) step() {
	f := Facts{Now: m.clock, After: after, Held: true}
	if m.member != "" {
		f.Members = []Member{{ID: m.member, Fit: true, Timeout: session}}
	}
	for i, p := range m.cut {
		at := Position{Part: p}
		if m.holdings != nil {
			at = m.holdings[i].Position
		}
		at.Committed, at.Disconnected = m.committed(p), m.dead
		f.Positions = append(f.Positions, at)
	}
	m.Step(&f)
	m.told = append(m.told, m.TakeEvents()...)
}

func (m *model) live() {
	switch {
	case m.changesAt == 0 || m.clock < m.changesAt:
	case m.member == "":
		m.member, m.changesAt = fmt.Sprint("since ", m.clock), 0
	case m.dead:
		m.leave()
	default:
		m.kill()
	}
}

func (m *model) kill() { m.dead, m.changesAt = true, m.clock+session }

func (m *model) leave() {
	m.member, m.holdings = "", nil
	m.dead, m.stuck = false, false
	m.changesAt = m.clock + tick*time.Duration(1+m.dice.IntN(4))
}

func (m *model) rebalance() {
	if holder, granted := m.Holder(); m.Running() && (!granted || holder != m.member) {
		m.holdings = nil
		m.stuck = m.stuck && m.fault == hangs
		return
	}
	if m.holdings != nil {
		return
	}
	if m.Running() {
		m.cut = m.Lanes()
	}
	for _, p := range m.cut {
		at := Position{Part: p, Owner: m.member, Fetched: true, Unseen: p.Range == keyrange.Whole()}
		m.holdings = append(m.holdings, &held{Position: at, next: m.committed(p)})
	}
	m.step()
}

func (m *model) poll() {
	room, holds := m.batch, m.Holds()
	for i, h := range m.holdings {
		below := int64(1 << 40)
		if len(holds) > 0 {
			below = holds[i]
		}
		records := m.list(h.Part, h.next, below, room)
		if len(records) == 0 || m.starved || h.Held {
			continue
		}
		h.Served = records[len(records)-1].Offset + 1
		if m.stuck {
			continue
		}
		if m.handle(h, records) {
			room -= len(records)
		} else if m.fault != seeks {
			break
		}
	}
	if m.dead || m.stuck || m.clock < m.commitAt || m.uncommitted < m.every {
		return
	}
	m.commitAt, m.uncommitted = m.clock+m.interval, 0
	for _, h := range m.holdings {
		m.frontiers[h.Partition].Reset(h.Range, keyrange.Position{Offset: max(h.done, m.committed(h.Part))})
	}
}

func (m *model) handle(h *held, records []lane.Record) (ok bool) {
	done := h.done
	for _, r := range records {
		switch fails := m.bad[Culprit{h.Log, r}] || m.down != nil && m.down(m.clock); {
		case fails && m.fault == filters:
		case fails:
			if m.eachRecord {
				h.next, h.done = r.Offset, done
			}
			m.failOn(h)
			return false
		case m.offByOne:
			done = r.Offset
		default:
			done = r.Offset + 1
		}
	}
	m.uncommitted += len(records)
	h.next, h.done = h.Served, done
	return true
}

func (m *model) failOn(h *held) {
	if m.Running() && !h.Retries {
		m.failuresInside++
	}
	switch m.fault {
	case crashes:
		m.kill()
	case leaves:
		m.leave()
	case seeks, filters:
		h.Retries = true
	case blocks, hangs:
		m.stuck = true
		if m.fault == hangs && m.liveness > 0 {
			m.changesAt = m.clock + m.liveness
		}
	}
}

func (m *model) events(kind EventKind) []Event {
	return slices.DeleteFunc(slices.Clone(m.told), func(e Event) bool { return e.Kind != kind })
}

func (m *model) String() string {
	return fmt.Sprintf("%+v at %v, %s: %+v", m.client, m.clock, m.state, m.told)
}

func randomModel(seed uint64) *model {
	d := rand.New(rand.NewPCG(seed, 2))
	return newModel(seed, []int{1, 1, 3}[d.IntN(3)], client{
		fault: faults[d.IntN(len(faults))], eachRecord: d.IntN(2) == 0, interval: []time.Duration{0, 1, 5}[d.IntN(3)] * time.Second,
		liveness: time.Duration(5+d.IntN(15)) * time.Second, // a member that hangs for twice as long as a trial ends the probe
	})
}
