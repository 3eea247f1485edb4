package sim

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// kafka is the model of the brokers: topics, and the log of each partition. Its log end is the high watermark.
type kafka struct {
	w       *world
	topics  []*topic // by place; a deleted one is nil until it is created again
	retired []*topic // incarnations that were deleted
	nextID  uint64
	order   order.Rule // of the judged group, by which the keys have their slots
	shape   int        // changes with each topic and partition that comes or goes
}

// topic is one incarnation of a topic.
type topic struct {
	name  string
	place int
	id    image.TopicID
	gone  bool
	born  time.Duration // 0: it was there from the beginning
	parts []*partition
}

// partition is the log of one partition. The offset of a record is its index.
type partition struct {
	topic   *topic
	number  int32
	records []record
	start   int64 // the log start; what lies below was deleted
	epochs  []epochStart
	keys    []*key // by slot
	nulls   []*key // keys of records without one that are not processed yet
	view    partView
	// After an unclean election records are written below frontiers that the coordinator has yet to lower.
	shadowed bool
	cutAt    int64
	cutWhen  time.Duration
	closedTo time.Duration // until then producers have no leader
	lost     lostLog       // in episodes of lanes
	grown    bool          // it came when the group had begun the topic: nothing of it may be left out
}

type epochStart struct {
	epoch int32
	from  int64
}

// record is a record of a log.
type record struct {
	key     *key
	done    bool // processed at least once, or nobody has to: skipped, or written below a frontier after a truncation
	starts  int32
	null    bool
	bad     bool // see OpPoison
	named   bool // an operator has asked to skip it
	written time.Duration
	deleted time.Duration // by retention

	repeatable bool         // transactions may publish it more than once
	publisher  *transaction // the last that did

	delivered bool // a member of the judged group has been sent it
	waived    bool // a member has passed it by its own doing: see oracle_delivery.go
	sunk      bool // a sink has written it

	receipt receipt
	owed    bool // it counts as done, and must be handled all the same: see [laneWorld.diverge]
}

// key is a key in one partition, and what the oracle knows of it.
type key struct {
	part    *partition
	name    string
	slot    uint32
	offsets []int64 // of its records, ascending
	next    int     // index in offsets of the first record that is not done
	running []*handler
	view    keyView
	begun   time.Duration // when a consumer last began to read it; 0: none has
}

// firstOpen returns the offset of the first record of the key that is not done, or the log end.
func (k *key) firstOpen() int64 {
	if k.next < len(k.offsets) {
		return k.offsets[k.next]
	}
	return k.part.end()
}

// settle moves next over what is done.
func (k *key) settle() {
	for k.next < len(k.offsets) && k.part.records[k.offsets[k.next]].done {
		k.next++
	}
}

// young tells whether the topic was created anew so recently that plain members, who know names only, may have it although
// the coordinator knows the one before.
func (t *topic) young(now time.Duration) bool { return t.born > 0 && now < t.born+10*time.Second }

func (p *partition) end() int64 { return int64(len(p.records)) }

func (p *partition) epoch() int32 { return p.epochs[len(p.epochs)-1].epoch }

func (p *partition) String() string { return fmt.Sprintf("%s-%d", p.topic.name, p.number) }

// position is the place before offset, with the epoch of the record before it.
func (p *partition) position(offset int64) keyrange.Position {
	epoch := int32(keyrange.NoLeaderEpoch)
	for _, e := range p.epochs {
		if e.from < offset || e.from == 0 {
			epoch = e.epoch
		}
	}
	return keyrange.Position{Offset: offset, LeaderEpoch: epoch}
}

// forkedBelow tells whether the log was cut at or below an offset since an epoch.
func (p *partition) forkedBelow(epoch int32, offset int64) bool {
	return slices.ContainsFunc(p.epochs, func(e epochStart) bool { return e.epoch > epoch && e.from <= offset })
}

// forkedAt returns where the log forked first from how it was in an epoch; its end if it did not.
func (p *partition) forkedAt(epoch int32) int64 {
	for _, e := range p.epochs {
		if e.epoch > epoch {
			return e.from
		}
	}
	return p.end()
}

// validate takes a position back to where the log forked from what its epoch says (KIP-320), and into the log.
func (p *partition) validate(pos keyrange.Position) int64 {
	offset := pos.Offset
	if pos.LeaderEpoch != keyrange.NoLeaderEpoch {
		for _, e := range p.epochs {
			if e.epoch > pos.LeaderEpoch {
				offset = min(offset, e.from)
				break
			}
		}
	}
	return max(min(offset, p.end()), p.start)
}

func newKafka(w *world, topics, partitions int) *kafka {
	k := &kafka{w: w}
	for i := range topics {
		k.topics = append(k.topics, nil)
		k.create(i, partitions)
	}
	return k
}

// create makes a topic, under a new id.
func (k *kafka) create(place, partitions int) {
	k.nextID++
	t := &topic{name: string(rune('t' + place)), place: place, born: k.w.now}
	binary.BigEndian.PutUint64(t.id[8:], k.nextID)
	k.topics[place] = t
	for range partitions {
		k.grow(t)
	}
}

// grow gives a topic one more partition. Which keys come to it is the producers' business: each partition has its own.
func (k *kafka) grow(t *topic) *partition {
	k.changed()
	p := &partition{topic: t, number: int32(len(t.parts)), epochs: []epochStart{{epoch: 0}}, view: partView{w: k.w}}
	t.parts = append(t.parts, p)
	for i := range k.w.ep.Setting.Keys {
		name := fmt.Sprintf("%s%d-%d", t.name, p.number, i)
		p.keys = append(p.keys, &key{part: p, name: name, slot: k.slotOf(name, 0)})
	}
	slices.SortFunc(p.keys, func(a, b *key) int { return int(int64(a.slot) - int64(b.slot)) })
	return p
}

// changed lets the coordinator hear soon of what has come or gone.
func (k *kafka) changed() {
	k.shape++
	k.w.changedAt = k.w.now
	k.w.after(k.w.dice.around(200*time.Millisecond), func() { k.w.cluster.watch() })
}

// remove deletes a topic.
func (k *kafka) remove(t *topic) {
	k.changed()
	t.gone = true
	k.topics[t.place] = nil
	k.retired = append(k.retired, t)
}

func (k *kafka) byName(name string) *topic {
	for _, t := range k.topics {
		if t != nil && t.name == name {
			return t
		}
	}
	return nil
}

// byID finds an incarnation, deleted or not.
func (k *kafka) byID(id image.TopicID) *topic {
	for _, t := range k.topics {
		if t != nil && t.id == id {
			return t
		}
	}
	for _, t := range k.retired {
		if t.id == id {
			return t
		}
	}
	return nil
}

// partitions yields those of all topics that exist.
func (k *kafka) partitions(yield func(*partition) bool) {
	for _, t := range k.topics {
		for i := 0; t != nil && i < len(t.parts); i++ {
			if !yield(t.parts[i]) {
				return
			}
		}
	}
}

// partition finds a partition of what now has the name.
func (k *kafka) partition(name string, number int32) *partition {
	if t := k.byName(name); t != nil && number >= 0 && int(number) < len(t.parts) {
		return t.parts[number]
	}
	return nil
}

// append writes n records. Keys are skewed: a third of the records go to one key, and half of the rest to another.
func (p *partition) append(d dice, n, nullPerMille int) {
	for range n {
		offset := p.end()
		if d.chance(nullPerMille) {
			k := &key{part: p, slot: p.view.w.kafka.slotOf("", offset), offsets: []int64{offset}}
			if k.view = p.view.at(k.slot); k.view.since > 0 {
				k.view.since = 1 // whoever holds it may have held it for long
			}
			p.nulls = append(p.nulls, k)
			p.records = append(p.records, record{key: k, null: true, written: p.view.w.now})
			p.shadow(k, offset)
			continue
		}
		at := d.below(len(p.keys))
		for _, hot := range []int{0, len(p.keys) / 2} {
			if d.chance(333) && !p.view.w.ep.Setting.Lanes.Work {
				at = hot
				break
			}
		}
		k := p.keys[at]
		k.offsets = append(k.offsets, offset)
		p.records = append(p.records, record{key: k, written: p.view.w.now})
		p.shadow(k, offset)
	}
}

// shadow takes a record out of what is judged if it was written below a frontier that stems from before a truncation:
// Kafka has lost records there, and nobody can tell this one from those.
func (p *partition) shadow(k *key, offset int64) {
	if p.shadowed && k.view.frontier > offset || offset < p.lost.to {
		p.records[offset].done, p.records[offset].owed = true, p.lost.owed && offset < p.lost.to
		p.view.w.stats.add(ShadowedRecord)
		k.settle()
	}
}

// overshadow does so with what was written before.
func (p *partition) overshadow(k *key, frontier int64) {
	for _, o := range k.offsets[k.next:] {
		if o < frontier && !p.records[o].done {
			p.records[o].done = true
			p.view.w.stats.add(ShadowedRecord)
		}
	}
	k.settle()
}

// moveStart deletes what lies below an offset.
func (p *partition) moveStart(to int64) {
	to = min(to, p.end())
	for o := p.start; o < to; o++ {
		p.records[o].done, p.records[o].deleted = true, p.view.w.now
	}
	p.start = max(p.start, to)
	p.settleAll()
}

// startAt returns the log start of an earlier time.
func (p *partition) startAt(then time.Duration) int64 {
	start := p.start
	for start > 0 && p.records[start-1].deleted > then {
		start--
	}
	return start
}

// skip takes what lies below an offset out of what must be processed.
func (p *partition) skip(to int64) {
	for o := p.start; o < min(to, p.end()); o++ {
		p.records[o].done = true
	}
	p.settleAll()
}

func (p *partition) settleAll() {
	for _, k := range p.keys {
		k.settle()
	}
	p.nulls = slices.DeleteFunc(p.nulls, func(k *key) bool { k.settle(); return k.next > 0 && len(k.running) == 0 })
}

// truncate cuts the log at an offset, as an unclean election does, and begins another leader epoch.
func (p *partition) truncate(to int64) {
	to = max(to, p.start)
	epoch := p.epoch() + 1
	p.records = p.records[:to]
	p.epochs = slices.DeleteFunc(p.epochs, func(e epochStart) bool { return e.from >= to && e.from > 0 })
	p.epochs = append(p.epochs, epochStart{epoch: epoch, from: to})
	for _, k := range p.keys {
		at, _ := slices.BinarySearch(k.offsets, to)
		k.offsets = k.offsets[:at]
		k.next = min(k.next, at)
		k.settle()
	}
	p.nulls = slices.DeleteFunc(p.nulls, func(k *key) bool { return k.offsets[0] >= to })
	p.shadowed, p.cutAt, p.cutWhen = true, to, p.view.w.now
}
