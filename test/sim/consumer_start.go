package sim

import (
	"fmt"
	"slices"
)

// Trait is a set of habits of real clients and applications.
type Trait uint16

// The traits.
const (
	TraitStatic      Trait = 1 << iota // has an instance id
	TraitRecordsOnly                   // commits the offset after its last record, not its position
	TraitNoEpochs                      // commits without leader epochs
	TraitCareless                      // does not commit when a partition is revoked
	TraitLate                          // commits a revoked partition after it has given it up, as kafka-go does
	TraitMap                           // commits a map of all offsets that it ever had
	TraitStalls                        // reads Metadata only before it joins, as sarama's eager protocol does
	TraitAnonymous                     // names no member in its transactions
	TraitOneTopic                      // subscribes to one of the topics only
	allTraits        = 1<<iota - 1
)

// startConsumer starts a consumer at the first free seat.
func (l *laneWorld) startConsumer(from int, seed uint64) {
	for i := range l.w.seats {
		if seat := (from + i) % len(l.w.seats); l.w.seats[seat] == nil {
			l.seatConsumer(seat, seed, 0)
			return
		}
	}
}

// startTwin starts a second process of a static consumer, while the first still runs.
func (l *laneWorld) startTwin(op Op) {
	if old := l.w.seats[op.Who%len(l.w.seats)]; old != nil && old.plain && old.instance != nil {
		l.fault(0)
		l.seatConsumer(old.seat, uint64(op.At), TraitStatic)
	}
}

// seatConsumer starts a consumer that has at least some traits. The rest of its kind follows from the seed and the setting.
func (l *laneWorld) seatConsumer(seat int, seed uint64, traits Trait) {
	w, s, d := l.w, &l.w.ep.Setting.Lanes, newDice(seed, 5)
	p, often := newProcess(w, seat), Trait(d.below(allTraits+1))
	m := &consumer{
		process: p, traits: traits | often&Trait(d.below(allTraits+1))&s.Traits, topics: w.topicNames(), maxPoll: 1 + d.below(3),
		daemon: &l.daemons[d.below(len(l.daemons))], known: make(map[*topic]int32),
	}
	p.member, p.plain, p.eager, p.client = m, true, d.chance(s.Eager), l.client(p.number)
	if seat >= len(w.seats)-s.Neighbours {
		p.group = neighbourName
	}
	if d.chance(s.KIP848) {
		p.eager, p.beats = false, &consumerSession{m: m}
	}
	if !p.eager {
		m.traits &^= TraitStalls
	}
	if m.has(TraitOneTopic) && !w.ended {
		m.topics = []string{m.topics[d.below(len(m.topics))]}
	}
	if m.has(TraitMap) || s.LastProcessed || w.ep.Setting.QuietPartition {
		m.traits |= TraitRecordsOnly
	}
	if m.has(TraitStatic) {
		p.instance = new(fmt.Sprintf("i%d", seat))
	}
	m.noFetches = d.chance(s.NoFetches)
	w.twins(p)
	w.enlist(p)
	p.start()
}

// consumers returns the live consumers of both groups.
func (w *world) consumers() (all []*consumer) {
	for _, p := range w.live {
		if m, ok := p.member.(*consumer); ok && p.alive {
			all = append(all, m)
		}
	}
	return all
}

// judgedConsumers returns the live consumers of the judged group.
func (w *world) judgedConsumers() []*consumer {
	return slices.DeleteFunc(w.consumers(), func(m *consumer) bool { return !m.judged() })
}
