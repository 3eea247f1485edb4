package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// propose takes a record of the leader on its way.
func (c *cluster) propose(p event.Proposal) {
	if c.lose > 0 {
		c.lose--
		c.w.stats.add(LostProposal)
		c.failLater(p.Token)
		return
	}
	q := proposal{token: p.Token, bytes: image.AppendRecord(nil, p.Record)}
	if r, ok := p.Record.(*image.RangeCommit); ok && r.Topics[0].Compact != nil {
		q.own = r
	}
	delay := c.dice.around(c.w.ep.Setting.Delay)
	if c.doubt > 0 {
		c.doubt--
		c.w.stats.add(DoubtfulCommit)
		q.quiet = true
		c.failLater(p.Token)
		delay += c.dice.between(20*time.Millisecond, 400*time.Millisecond)
	}
	c.queue = append(c.queue, q)
	if at := c.w.now + delay; len(c.queue) == 1 || q.quiet && at > c.due {
		c.due = at
		c.w.soon(at, func() {
			if c.due == at {
				c.commit(len(c.queue))
			}
		})
	}
}

func (c *cluster) failLater(token event.Token) {
	c.w.lanes.fault(0)
	term := c.term
	c.w.soon(c.w.now+c.dice.around(c.w.ep.Setting.Delay), func() {
		if c.term == term {
			c.step(event.ProposalFailed{Token: token, Err: image.CoordinatorNotAvailable})
		}
	})
}

// commit puts the first n proposals into the log, as one entry, and lets the leader apply them.
func (c *cluster) commit(n int) {
	if n == 0 {
		return
	}
	c.index++
	batch := c.queue[:n]
	c.queue = slices.Clone(c.queue[n:])
	for _, p := range batch {
		rec, err := image.DecodeRecord(p.bytes)
		if err != nil {
			c.w.fail("a record cannot be read back: %v", err)
			return
		}
		c.log = append(c.log, entry{c.index, rec})
		c.w.stats.add(GroupCommit)
		want := c.observe(rec)
		if m := c.leading(); m != nil {
			c.catchUp(c.leader, len(c.log)-1)
			c.nodes[c.leader].applied++
			got := m.ApplyAt(c.index, cmp.Or(p.own, rec))
			if !sameOutcome(&got, &want) {
				c.w.fail("replicas say different things of a record: %+v and %+v", got, want)
			}
			if !p.quiet {
				c.untold = append(c.untold, event.Committed{Token: p.token, Outcome: got})
			}
		}
	}
	if c.leading() == nil {
		return
	}
	if len(c.untold) > 0 {
		if c.dice.chance(700) {
			c.tell()
		} else {
			c.w.soon(c.w.now+c.dice.around(2*time.Millisecond), c.tell)
		}
	}
	if follower := 1 - c.leader; c.stale != follower && c.dice.chance(300) {
		c.catchUp(follower, len(c.log))
		if c.dice.chance(50) {
			c.compare()
		}
	}
}

func sameOutcome(a, b *image.Outcome) bool {
	return a.Code == b.Code && a.Stale == b.Stale && a.Removed == b.Removed && slices.Equal(a.Partitions, b.Partitions) &&
		slices.EqualFunc(a.Refused, b.Refused, slices.Equal)
}

// observe applies a record to the observer and lets the oracle judge.
func (c *cluster) observe(rec image.Record) image.Outcome {
	o := c.observer.ApplyAt(c.index, rec)
	c.observer.TakeDirty(c.w.oracle.changed)
	active := c.w.oracle.active
	c.w.oracle.takeCommit(rec, &o)
	if c.w.lanes != nil {
		c.w.lanes.checkDeliveries(rec)
	}
	c.w.oracle.applied(rec)
	c.w.oracle.judgePositions(rec)
	if c.w.lanes != nil {
		if c.w.trace != nil {
			c.w.trace("applied, %s: %s", o.Code, recordText(rec))
		}
		c.w.lanes.applied(rec, active)
	}
	if c.w.ep.Setting.Transactional > 0 {
		c.w.oracle.appliedWithTxns(rec, &o)
		c.planReading()
	}
	return o
}

// catchUp applies the log up to an entry on a node.
func (c *cluster) catchUp(at, to int) {
	n := c.nodes[at]
	for n.applied < to {
		e := c.log[n.applied]
		n.m.ApplyAt(e.index, e.record)
		n.applied++
	}
}

// compare demands that all that have applied the same hold the same.
func (c *cluster) compare() {
	for i, n := range c.nodes {
		if n.applied == len(c.log) && n.m.Hash() != c.observer.Hash() {
			c.w.fail("node %d and the observer hold different images after entry %d", i, c.index)
		}
	}
}
