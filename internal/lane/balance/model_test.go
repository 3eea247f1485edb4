package balance

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	tick      = 100 * time.Millisecond
	heartbeat = 3 * time.Second
	// resumeTime passes between the release of a piece and its first record at the next owner.
	resumeTime = time.Second
)

// habit is how a consumer polls and commits.
type habit struct {
	name      string
	interval  time.Duration // between commits; 0: after each poll
	unpaced   bool          // a poll of lanes has 500 records too
	batchTime time.Duration // of each poll
	byLane    bool          // it pays batchTime for each lane of a response, and commits in between
	// It commits a lane in files of so many records, and only once so many further ones are full.
	file, uploading int
}

var habits = []habit{{name: "commits each poll"}, {name: "commits every 5 s", interval: 5 * time.Second}}

// model is a group on one topic. Members learn of a division at a heartbeat, and release pieces between polls.
type model struct {
	Balancer
	habit
	dice       *rand.Rand
	now        time.Duration
	partitions []*partition
	consumers  []*consumer
	feed       func() // each tick
	slowSlot   uint32 // its records take two seconds
	divisions  int
	undone     int           // the model merges nothing
	overhead   time.Duration // as the gateways report it
	pending    int
	punctual   int // records that were processed within LateAfter
}

type partition struct {
	Log
	records []Record
	written []time.Duration
	held    []*holding
	target  []lane.Piece
}

type holding struct {
	lane.Piece
	of              *partition
	next, committed int64
	from            time.Duration // its owner has records from then on
	buffered        []int64       // the offset after each record that is not committed, with habit.file
}

type consumer struct {
	worker                        keyrange.Worker
	cost                          time.Duration // of a record
	freeAt, committedAt, rejoinAt time.Duration
	worked                        time.Duration
	batches                       []*holding // the rest of its response, with byLane
	fetchedAt                     time.Duration
}

func newModel(seed, partitions int, h habit) *model {
	m := &model{habit: h, dice: rand.New(rand.NewPCG(uint64(seed), 1)), now: time.Second}
	for range partitions {
		p := &partition{target: []lane.Piece{{Range: keyrange.Whole()}}}
		p.held = []*holding{{Piece: p.target[0], of: p}}
		m.partitions = append(m.partitions, p)
	}
	return m
}

func slotOf(key int) uint32 { return keyrange.Slot([]byte("key-"+strconv.Itoa(key)), 0) }

func (m *model) even() int { return m.dice.IntN(50_000) }

func inTurn(first, keys int) func() int {
	n := 0
	return func() int { n++; return first + n%keys }
}

func (m *model) zipf(keys int, exponent float64) func() int {
	sums, sum, first := make([]float64, keys), 0.0, m.even()
	for i := range sums {
		sum += math.Pow(float64(i+1), -exponent)
		sums[i] = sum
	}
	return func() int { return first + sort.SearchFloat64s(sums, m.dice.Float64()*sum) }
}

func (m *model) write(partition, n int, key func() int) {
	p := m.partitions[partition]
	for range n {
		p.records = append(p.records, Record{Offset: int64(len(p.records)), Slot: slotOf(key()), Weight: 1})
		p.written = append(p.written, m.now)
	}
	m.pending += n
}

// produce adds a steady feed.
func (m *model) produce(partition int, perSecond float64, key func() int) {
	others, due := m.feed, 0.0
	m.feed = func() {
		if others != nil {
			others()
		}
		due += perSecond * tick.Seconds()
		m.write(partition, int(due), key)
		due -= math.Floor(due)
	}
}

func (m *model) add(n int, cost time.Duration) {
	for range n {
		m.consumers = append(m.consumers, &consumer{worker: keyrange.Worker(len(m.consumers) + 1), cost: cost})
	}
	if d := m.Redivide(m.input()); d != nil {
		m.assign(d.Pieces)
		return
	}
	in := lane.Input{Grain: lane.Even}
	for _, c := range m.consumers {
		in.Members = append(in.Members, lane.Member{Worker: c.worker})
	}
	for _, p := range m.partitions {
		in.Columns = append(in.Columns, lane.Column{Pieces: p.target, Splittable: len(m.consumers) > len(m.partitions)})
	}
	in.MaySplit = func(int, keyrange.Range) bool { return true }
	lane.Divide(&in)
	var pieces [][]lane.Piece
	for _, c := range in.Columns {
		pieces = append(pieces, c.Pieces)
	}
	m.assign(pieces)
}

func (m *model) assign(pieces [][]lane.Piece) {
	for i, p := range m.partitions {
		p.target = pieces[i]
	}
	for _, c := range m.consumers {
		c.rejoinAt = cmp.Or(c.rejoinAt, m.now+time.Duration(m.dice.Int64N(int64(heartbeat))))
	}
	m.release(0)
}

// release hands over the pieces that a member has to give up.
func (m *model) release(w keyrange.Worker) {
	for _, p := range m.partitions {
		var held []*holding
		for _, h := range p.held {
			if h.Owner != w || slices.Contains(p.target, h.Piece) {
				held = append(held, h)
				continue
			}
			for _, piece := range p.target {
				if h.Range.Covers(piece.Range) {
					held = append(held, &holding{Piece: piece, of: p, next: h.next, committed: h.next, from: m.now + resumeTime})
				}
			}
		}
		p.held = held
	}
}

func (p *partition) seek(r keyrange.Range, from int64) int64 {
	for from < int64(len(p.records)) && !r.Has(p.records[from].Slot) {
		from++
	}
	return from
}

func (m *model) poll(c *consumer) {
	rejoins := c.rejoinAt > 0 && m.now >= c.rejoinAt
	if rejoins {
		c.rejoinAt = 0
		m.release(c.worker)
	}
	commits := m.now >= c.committedAt+m.interval
	var held []*holding
	for _, p := range m.partitions {
		for _, h := range p.held {
			if h.Owner != c.worker || m.now < h.from {
				continue
			}
			held = append(held, h)
			if m.file > 0 && len(h.buffered) >= m.file*(1+m.uploading) {
				h.committed, c.committedAt = h.buffered[m.file-1], m.now
				h.buffered = h.buffered[m.file:]
			} else if m.file == 0 && commits && h.next > h.committed {
				h.committed, c.committedAt = h.next, m.now
			}
		}
	}
	if m.byLane {
		m.handleBatch(c, held)
		return
	}
	began, took := max(c.freeAt, m.now-tick), time.Duration(0)
	for n := 0; n < 500 && len(held) > 0; {
		i := m.dice.IntN(len(held))
		h := held[i]
		at := h.of.seek(h.Range, max(h.next, h.committed))
		if at == int64(len(h.of.records)) || n >= 8 && took >= time.Second && !m.unpaced && h.Range != keyrange.Whole() {
			held = slices.Delete(held, i, i+1)
			continue
		}
		h.next = at + 1
		if m.file > 0 {
			h.buffered = append(h.buffered, h.next)
		}
		took += c.cost
		if h.of.records[at].Slot == m.slowSlot {
			took += 2 * time.Second
		}
		if began+took-h.of.written[at] <= LateAfter {
			m.punctual++
		}
		m.pending--
		n++
	}
	if took > 0 {
		c.worked += took + m.batchTime
		c.freeAt = began + took + m.batchTime
	}
}

// handleBatch takes the next lane of a response that has all records from before its fetch.
func (m *model) handleBatch(c *consumer, held []*holding) {
	c.batches = slices.DeleteFunc(c.batches, func(h *holding) bool { return !slices.Contains(held, h) })
	if len(c.batches) == 0 {
		c.batches, c.fetchedAt = held, m.now
	}
	for len(c.batches) > 0 && c.freeAt <= m.now {
		h := c.batches[0]
		c.batches = c.batches[1:]
		for at := h.of.seek(h.Range, h.next); at < int64(len(h.of.records)) && h.of.written[at] <= c.fetchedAt; at = h.of.seek(h.Range, h.next) {
			h.next = at + 1
			m.pending--
			c.freeAt = m.now + m.batchTime
		}
	}
}

// sample reads a short backlog whole, and 16 runs of a long one.
func (p *partition) sample(from int64) *Profile {
	const runs, length = 16, 250
	records := p.records[max(0, min(int(from), len(p.records)-1000)):]
	if len(records) <= runs*length {
		return NewProfile(records, p.End())
	}
	var sample []Record
	for i := range runs {
		for k, r := range records[i*len(records)/runs:][:length] {
			r.Weight = float32(len(records)) / (runs * length)
			r.Offset += int64(float32(k) * (r.Weight - 1))
			sample = append(sample, r)
		}
	}
	return NewProfile(sample, p.End())
}

func (m *model) input() *Input {
	in := &Input{Now: m.now, MaxOwners: 32}
	for _, c := range m.consumers {
		in.Members = append(in.Members, Member{Worker: c.worker, CommittedAt: c.committedAt, Overhead: m.overhead})
	}
	for _, p := range m.partitions {
		end := int64(len(p.records))
		c, low, late := Column{Logs: []*Log{&p.Log}, Splittable: true}, end, false
		for _, t := range p.target {
			h := p.held[slices.IndexFunc(p.held, func(h *holding) bool { return h.Range.Covers(t.Range) })]
			h.committed = p.seek(h.Range, h.committed)
			piece := Piece{Range: t.Range, Owner: t.Owner, Next: []int64{h.committed}, ManyKeys: true}
			if h.committed < end && h.Owner > 0 {
				seen := p.written[h.committed].Truncate(time.Second) + time.Second
				piece.Delay = max(0, max(m.consumers[h.Owner-1].committedAt, h.from)-seen)
			}
			low, late = min(low, h.committed), late || piece.Delay > OnTime
			c.Pieces = append(c.Pieces, piece)
		}
		p.Note(m.now, end, low)
		if late && (p.Profile == nil || m.now%(3*time.Second) == 0) {
			p.Profile = p.sample(low)
		}
		in.Columns = append(in.Columns, c)
	}
	return in
}

func (m *model) run(d time.Duration) {
	for end := m.now + d; m.now < end; {
		m.now += tick
		if m.feed != nil {
			m.feed()
		}
		for _, c := range m.consumers {
			if m.now >= c.freeAt {
				m.poll(c)
			}
		}
		if m.now%time.Second != 0 {
			continue
		}
		in := m.input()
		if slices.ContainsFunc(m.partitions, (*partition).moving) {
			continue
		}
		if d := m.Step(in); d != nil && d.Cause == Futile {
			m.undone++
		} else if d != nil {
			m.divisions++
			m.assign(d.Pieces)
		}
	}
}

func (p *partition) moving() bool {
	return !slices.EqualFunc(p.held, p.target, func(h *holding, t lane.Piece) bool { return h.Piece == t })
}

// drain runs until all records are processed. It returns that time and the work of the busiest member, as multiples of the ideal.
func (m *model) drain() (whole, busiest float64) {
	began, rate := m.now, 0.0
	for _, c := range m.consumers {
		rate += 1 / c.cost.Seconds()
		c.worked = 0
	}
	ideal := float64(m.pending) / rate
	for m.pending > 0 && m.now < began+time.Hour {
		m.run(time.Second)
	}
	for _, c := range m.consumers {
		whole, busiest = max(whole, (c.freeAt-began).Seconds()/ideal), max(busiest, c.worked.Seconds()/ideal)
	}
	return whole, busiest
}
