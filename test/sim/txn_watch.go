package sim

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// markerPatience is how long the leader waits for a skipped marker before it asks how the transaction ended.
const markerPatience = 2 * time.Second

// markerReader is the leader's reader of __consumer_offsets.
type markerReader struct {
	position int64
	planned  bool
}

// deliverTxn does what the daemon does before the machine sees a TxnOffsetCommit: it has Kafka confirm the transaction, and
// without gates takes the floor. A request of one transaction never passes for the next: transaction.version 1 leaves that race open, in Kafka too.
func (c *cluster) deliverTxn(ev *event.TxnCommit) {
	refuse := func(code image.Code) { c.answer(event.Reply{Req: ev.Req, Result: &event.CommitResult{Code: code}}) }
	if code := c.complete(&ev.Commit); code != image.None {
		refuse(code)
		return
	}
	t := c.w.oracle.transaction(ev.Txn)
	if t.ended {
		refuse(image.TransactionAbortable)
		return
	}
	if c.w.gated() {
		var open bool
		if ev.Txn, open = c.verify(t); !open {
			refuse(image.CoordinatorNotAvailable)
			return
		}
	} else {
		ev.Txn.Floor = c.w.txns.toldEnd()
	}
	term, stall := c.term, time.Duration(0)
	if c.w.faults() && c.dice.chance(100) {
		stall = c.dice.between(0, markerPatience/2)
	}
	c.w.soon(c.w.now+stall, func() {
		switch {
		case c.leader == none || c.term != term:
			refuse(image.NotCoordinator)
		case c.w.gated() && c.seenEnded(t.of, ev.Txn):
			refuse(image.CoordinatorNotAvailable)
		case c.w.gated():
			ev.Txn.Floor = image.NoFloor(c.index)
			c.w.oracle.named(ev.Txn, t)
			c.step(ev)
		case len(decideByMarkers([]image.Txn{ev.Txn}, c.markersSince(ev.Txn.Floor))) > 0:
			refuse(image.CoordinatorNotAvailable)
		default:
			c.step(ev)
		}
	})
}

// markersSince lists the markers that were read from an offset on.
func (c *cluster) markersSince(from int64) func(image.Txn) []marker {
	return func(t image.Txn) (read []marker) {
		for _, m := range c.w.txns.producers[t.ProducerID].markers {
			if m.Offset >= from && m.Offset < c.reader.position {
				read = append(read, m)
			}
		}
		return read
	}
}

// planReading keeps the reader going while anything is staged. It is slow, so that much happens before a verdict.
func (c *cluster) planReading() {
	if c.reader.planned || len(c.observer.Image().Staging()) == 0 {
		return
	}
	c.reader.planned = true
	c.w.after(c.dice.around(500*time.Millisecond), func() {
		c.reader.planned = false
		c.readMarkers()
		c.planReading()
	})
}

func (c *cluster) readMarkers() {
	m := c.leading()
	if m == nil {
		return
	}
	if c.w.gated() {
		c.watchStaged()
		return
	}
	c.reader.position = max(c.reader.position, c.w.txns.toldEnd()-int64(c.dice.below(2)))
	staged, lowest := m.Image().Transactions(), c.reader.position
	for _, name := range staged {
		lowest = min(lowest, name.Floor)
	}
	decisions := decideByMarkers(staged, c.markersSince(lowest))
	c.step(event.TxnsEnded{Decisions: append(decisions, c.describeOverdue(staged, decisions)...)})
}

// describeOverdue returns what DescribeTransactions says of the transactions that no marker has decided in time.
func (c *cluster) describeOverdue(staged []image.Txn, byMarker []image.Decision) (out []image.Decision) {
	for _, name := range staged {
		t := c.w.oracle.transaction(name)
		if _, decided := verdictOn(name, byMarker); decided || !t.skipped || c.w.now < t.endedAt+markerPatience {
			continue
		}
		d := image.Decision{Txn: name, Verdict: image.TxnAborted}
		if c.w.unknowable(t) {
			d.Verdict = image.TxnUnknown
		} else if t.committed {
			d.Verdict = image.TxnCommitted
		}
		out = append(out, d)
	}
	return out
}

func verdictOn(name image.Txn, decisions []image.Decision) (image.Verdict, bool) {
	for _, d := range decisions {
		if d.Txn == name {
			return d.Verdict, true
		}
	}
	return 0, false
}
