package sim

import (
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/group/image"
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
	deposed   *deposedBroker
}

// deposedBroker has lost its controller. It led the partition and coordinated the transactions, and answers as things were then.
type deposedBroker struct {
	end      int64
	statuses map[int64]txn.Status
}

// depose cuts the broker from its controller for a while.
func (k *txnCoordinator) depose() {
	b := &deposedBroker{end: k.end, statuses: make(map[int64]txn.Status)}
	for id, pr := range k.producers {
		b.statuses[id] = pr.status()
	}
	k.deposed = b
	k.w.stats.add(BrokerDeposed)
	k.w.after(k.dice.between(100*time.Millisecond, time.Second), func() {
		if k.deposed == b {
			k.deposed = nil
		}
	})
}

// mayDepose is called where a cut does most harm: around the end of a transaction.
func (k *txnCoordinator) mayDepose() {
	if k.deposed == nil && k.w.faults() && k.dice.chance(k.w.ep.Setting.DeposedBrokers) {
		k.depose()
	}
}

// toldEnd returns the end of the partition as the daemon is told it.
func (k *txnCoordinator) toldEnd() int64 {
	if k.deposed != nil {
		return k.deposed.end
	}
	return k.end
}

func (k *txnCoordinator) staleStatus(pr *producer) (status txn.Status, ok bool) {
	if k.deposed != nil {
		status, ok = k.deposed.statuses[pr.id]
	}
	return status, ok
}

// producer is what Kafka knows of a transactional id.
type producer struct {
	id         int64
	epoch      int16
	epochGrows bool     // transaction.version 2
	owner      *process // has called InitProducerId last; the others are fenced
	last       *transaction
	markers    []marker
	claimant   *process // has sent InitProducerId last
	empty      bool     // InitProducerId has overwritten the outcome of last

	seen   txn.Status // the latest status that the leader has had
	seenIn int        // the term of that leader
}

// status is the answer to DescribeTransactions.
func (pr *producer) status() txn.Status {
	s := txn.Status{State: txn.StateEmpty, ProducerID: pr.id, ProducerEpoch: pr.epoch, Start: -1}
	t := pr.last
	if t == nil || pr.empty {
		return s
	}
	switch s.Start = t.name.Start; {
	case !t.ended:
		s.State = txn.StateOngoing
	case t.committed && t.complete:
		s.State = txn.StateCompleteCommit
	case t.committed:
		s.State = txn.StatePrepareCommit
	case t.complete:
		s.State = txn.StateCompleteAbort
	default:
		s.State = txn.StatePrepareAbort
	}
	return s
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
	counted   bool // a verdict has committed its offsets
	misnamed  bool // its offsets were staged in the name of the transaction before
}

// output is what a transaction has produced for one record.
type output struct {
	part   *partition
	offset int64
}

// unknowable tells whether the daemon may fail to learn how the transaction ended. With gates that takes a wrong name; without, a
// marker that is skipped or held back, and a later transaction.
func (w *world) unknowable(t *transaction) bool {
	if w.gated() {
		return t.misnamed
	}
	return (t.skipped || w.ep.Setting.DeposedBrokers > 0) && t.of.last != t
}

// initProducer gives a process a transactional id: its seat's, which fences the process before, or a new one.
func (k *txnCoordinator) initProducer(p *process) {
	id := int64(p.seat)
	if k.dice.chance(700) {
		id = int64(len(k.w.seats) + p.number)
	}
	pr := k.producers[id]
	if pr == nil {
		pr = &producer{id: id, epochGrows: k.dice.chance(400), seenIn: none}
		k.producers[id] = pr
	}
	pr.claimant, p.producer = p, pr
	k.claim(p)
}

// claim is InitProducerId, which Kafka has repeated after it has aborted an open transaction.
func (k *txnCoordinator) claim(p *process) {
	pr := p.producer
	serve := func() {
		if pr.claimant != p {
			return
		}
		if pr.last != nil && !pr.last.ended {
			pr.owner = nil
			k.finish(pr.last, false, true)
			k.claim(p)
			return
		}
		pr.epoch++
		pr.owner, pr.empty = p, true
	}
	if k.w.gated() && pr.last != nil {
		p.awaitSettled(false, serve)
		return
	}
	serve()
}

// idle tells whether the producer may begin a transaction: all markers of the last one come first.
func (pr *producer) idle() bool { return pr.last == nil || pr.last.complete }

func (k *txnCoordinator) begin(pr *producer, outputs []output) *transaction {
	k.begun++
	k.end += int64(k.dice.below(2)) // other groups write to the partition, too
	t := &transaction{of: pr, outputs: outputs, name: image.Txn{
		TransactionalID: strconv.FormatInt(pr.id, 10), ProducerID: pr.id, ProducerEpoch: pr.epoch, EpochGrows: pr.epochGrows,
	}}
	if !pr.epochGrows || k.w.gated() {
		t.name.Start = k.begun
	}
	pr.last, pr.empty = t, false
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
	k.mayDepose()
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
	m := marker{ProducerID: pr.id, ProducerEpoch: pr.epoch, Commit: commit}
	w.soon(w.now+k.dice.around(2*w.ep.Setting.Delay), func() { k.writeMarkers(t, m) })
}

func (k *txnCoordinator) writeMarkers(t *transaction, m marker) {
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
	k.mayDepose()
}
