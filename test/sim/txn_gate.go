package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// The daemons' side of transactions once each has a gate. txn_watch.go has the side on which markers decide.

// gated tells whether the transaction coordinator decides staged offsets.
func (w *world) gated() bool { return !w.ep.Setting.Ungated && !plant.DeposedMarker }

// endTxn takes a producer's EndTxn to Kafka and back. The gateway may die between the two, and the producer with it.
func (p *process) endTxn(t *transaction, commit bool, answered func()) {
	w := p.w
	named, place := w.cluster.stagedBy(t.of), len(w.cluster.log)
	w.txns.finish(t, commit, false)
	if !w.gated() || plant.EndTxnUnheld {
		answered()
		return
	}
	if commit && w.faults() && p.dice.chance(w.ep.Setting.DeposedBrokers) {
		w.after(p.dice.between(0, time.Second), func() { w.cluster.lateEndTxn(t) })
	}
	hold := func() {
		w.cluster.trust(named, commit)
		p.awaitSettled(true, func() {
			w.oracle.visible(t, place)
			answered()
		})
	}
	if !w.faults() || !p.dice.chance(w.ep.Setting.GatewayDeaths) {
		hold()
		return
	}
	w.stats.add(GatewayDied)
	if p.dice.chance(300) {
		p.crash()
		return
	}
	p.after(p.again(), hold)
}

// awaitSettled is the gate: it calls then once the producer's ended transactions have no staged offsets.
func (p *process) awaitSettled(ended bool, then func()) {
	if plant.EndTxnUnheld || p.w.cluster.settle(p.producer, ended) {
		then()
		return
	}
	p.after(p.dice.around(2*p.w.ep.Setting.Delay+20*time.Millisecond), func() { p.awaitSettled(ended, then) })
}

// lateEndTxn delivers a delayed copy of a commit to a deposed coordinator, which repeats its answer if it knows no later transaction.
// At the real coordinator the copy could end the next transaction; Kafka has that fault with transaction.version 1.
func (c *cluster) lateEndTxn(t *transaction) {
	if stale, ok := c.w.txns.staleStatus(t.of); ok && stale.Outcome(t.name) == txn.Committed {
		c.trust(c.stagedBy(t.of), true)
		c.settle(t.of, true)
	}
}

// trust is the design that ADR 23 rejects: Kafka's answer to EndTxn decides what was staged before the request was passed on.
func (c *cluster) trust(named []image.Txn, commit bool) {
	if !plant.EndTxnTrusted {
		return
	}
	decisions := make([]image.Decision, len(named))
	for i, name := range named {
		if decisions[i].Txn = name; commit {
			decisions[i].Verdict = image.TxnCommitted
		}
	}
	c.step(event.TxnsEnded{Decisions: decisions})
}

// stagedBy lists the staged transactions of a producer.
func (c *cluster) stagedBy(pr *producer) []image.Txn {
	return slices.DeleteFunc(c.observer.Image().Transactions(), func(t image.Txn) bool { return t.ProducerID != pr.id })
}

// settle has the leader ask about a producer and propose the verdicts. It reports whether none was due, or could be.
func (c *cluster) settle(pr *producer, ended bool) bool {
	if c.leader == none {
		return false
	}
	staged, status := c.stagedBy(pr), c.describe(pr)
	var decisions []image.Decision
	settled := true
	for _, name := range staged {
		switch status.Outcome(name) {
		case txn.Committed:
			decisions = append(decisions, image.Decision{Txn: name, Verdict: image.TxnCommitted})
		case txn.Aborted:
			decisions = append(decisions, image.Decision{Txn: name, Verdict: image.TxnAborted})
		case txn.Overwritten:
			decisions = append(decisions, image.Decision{Txn: name, Verdict: image.TxnUnknown})
		case txn.Open:
			settled = settled && !ended && !c.w.oracle.transaction(name).ended // InitProducerId asks the broker that will serve it
		case txn.Stale:
			settled = false
		}
	}
	if len(decisions) == 0 {
		return settled
	}
	term, delay := c.term, time.Duration(0)
	if c.w.faults() && c.dice.chance(100) {
		delay = c.dice.between(0, time.Second) // the answer is slow, and the gate's next question overtakes it
	}
	c.w.soon(c.w.now+delay, func() {
		if c.term == term {
			c.step(event.TxnsEnded{Decisions: decisions})
		}
	})
	return false
}

// describe returns the latest status that the leader gets from all brokers, and notes it.
func (c *cluster) describe(pr *producer) txn.Status {
	status := pr.status()
	if stale, ok := c.w.txns.staleStatus(pr); ok && (c.dice.chance(300) || !status.After(&stale)) { // the real coordinator may be silent
		status = stale
	}
	if pr.seenIn != c.term || status.After(&pr.seen) {
		pr.seen, pr.seenIn = status, c.term
	}
	return status
}

// seenEnded tells whether the leader has seen the end of a transaction.
func (c *cluster) seenEnded(pr *producer, name image.Txn) bool {
	outcome := pr.seen.Outcome(name)
	return pr.seenIn == c.term && outcome != txn.Open && outcome != txn.Stale
}

// verify names the transaction of a commit as Kafka's answer does; false: it is not open. A new leader that hears only a deposed
// coordinator may name the transaction before.
func (c *cluster) verify(t *transaction) (name image.Txn, open bool) {
	name = t.name
	status := c.describe(t.of)
	name.Start = status.Start
	return name, status.State == txn.StateOngoing && status.ProducerEpoch == name.ProducerEpoch && !c.seenEnded(t.of, name)
}

// watchStaged is the watch.
func (c *cluster) watchStaged() {
	var asked []int64
	for _, name := range c.observer.Image().Transactions() {
		if !slices.Contains(asked, name.ProducerID) {
			asked = append(asked, name.ProducerID)
			c.settle(c.w.txns.producers[name.ProducerID], false)
		}
	}
}
