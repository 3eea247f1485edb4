package sim

import (
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/group/image"
)

// txnTimeout is after how long Kafka aborts a transaction: longer than a session, so that a successor finds it open.
const txnTimeout = 5 * time.Second

// txnCoordinator is the model of Kafka's transaction coordinator, and of the group's partition of __consumer_offsets.
type txnCoordinator struct {
	w         *world
	dice      dice
	producers map[int64]*producer
	begun     int64 // how many transactions have; stands for the clock
	end       int64 // of the partition
}

// producer is what Kafka knows of a transactional id.
type producer struct {
	id         int64
	epoch      int16
	epochGrows bool     // transaction.version 2
	owner      *process // has called InitProducerId last; the others are fenced
	last       *transaction
	markers    []image.Marker
}

// transaction is a transaction as it really is, whatever the group's coordinator believes.
type transaction struct {
	of        *producer
	name      image.Txn // without a floor
	outputs   []output
	ended     bool
	committed bool
	complete  bool // its markers are written, or skipped
	skipped   bool
	endedAt   time.Duration
}

// output is what a transaction has produced for one record.
type output struct {
	part   *partition
	offset int64
}

// unknowable tells whether neither a marker nor DescribeTransactions tells how the transaction ended.
func (t *transaction) unknowable() bool { return t.skipped && t.of.last != t }

// initProducer gives a process a transactional id: its seat's, which fences the process before, or a new one.
func (k *txnCoordinator) initProducer(p *process) {
	id := int64(p.seat)
	if k.dice.chance(700) {
		id = int64(len(k.w.seats) + p.number)
	}
	pr := k.producers[id]
	if pr == nil {
		pr = &producer{id: id, epochGrows: k.dice.chance(400)}
		k.producers[id] = pr
	}
	if pr.last != nil && !pr.last.ended {
		k.finish(pr.last, false, true)
	}
	pr.epoch++
	pr.owner, p.producer = p, pr
}

// idle tells whether the producer may begin a transaction: all markers of the last one come first.
func (pr *producer) idle() bool { return pr.last == nil || pr.last.complete }

func (k *txnCoordinator) begin(pr *producer, outputs []output) *transaction {
	k.begun++
	k.end += int64(k.dice.below(2)) // other groups write to the partition, too
	t := &transaction{of: pr, outputs: outputs, name: image.Txn{
		TransactionalID: strconv.FormatInt(pr.id, 10), ProducerID: pr.id, ProducerEpoch: pr.epoch, EpochGrows: pr.epochGrows,
	}}
	if !pr.epochGrows {
		t.name.Start = k.begun
	}
	pr.last = t
	k.w.oracle.txns[t.name] = t
	k.w.after(txnTimeout, func() {
		if !t.ended {
			k.w.stats.add(TxnTimedOut)
			k.finish(t, false, true)
		}
	})
	return t
}

// finish logs the decision. Markers follow later, and their epoch is one higher if Kafka forced the end.
func (k *txnCoordinator) finish(t *transaction, commit, forced bool) {
	w, pr := k.w, t.of
	if w.trace != nil {
		w.trace("transaction %+v ends: commit=%t forced=%t", t.name, commit, forced)
	}
	t.ended, t.committed, t.endedAt = true, commit, w.now
	if forced || pr.epochGrows {
		pr.epoch++
	}
	if commit {
		w.stats.add(TxnCommitted)
		w.oracle.published(t)
	} else {
		w.stats.add(TxnAborted)
	}
	marker := image.Marker{ProducerID: pr.id, ProducerEpoch: pr.epoch, Commit: commit}
	w.soon(w.now+k.dice.around(2*w.ep.Setting.Delay), func() { k.writeMarkers(t, marker) })
}

func (k *txnCoordinator) writeMarkers(t *transaction, m image.Marker) {
	copies := 1
	switch {
	case !k.w.faults():
	case k.dice.chance(k.w.ep.Setting.SkippedMarkers):
		k.w.stats.add(MarkerSkipped)
		copies, t.skipped = 0, true
	case k.dice.chance(300):
		k.w.stats.add(MarkerRepeated)
		copies = 2
	}
	for range copies {
		m.Offset = k.end
		k.end++
		t.of.markers = append(t.of.markers, m)
	}
	t.complete = true
}
