package coordinator

import (
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// Apply applies a committed batch. took, if not nil, is called with the latency of each proposal of this node. An error is fatal: this
// node would diverge from the others.
func (c *Core) Apply(now time.Time, b *Batch, took func(time.Duration)) error {
	return c.applyPart(now, b, 0, len(b.Commands), took)
}

// applyPart applies the commands [from, to) of a batch. No other batch may be applied until this one is complete.
func (c *Core) applyPart(now time.Time, b *Batch, from, to int, took func(time.Duration)) error {
	for i := from; i < to; i++ {
		var ref uint64
		if b.Refs != nil {
			ref = b.Refs[i]
		}
		if err := c.applyOne(now, b.Index, ref, b.Commands[i], took); err != nil {
			return fmt.Errorf("entry %d, command %d: %w", b.Index, i, err)
		}
	}
	if to == len(b.Commands) {
		c.index = b.Index
	}
	return nil
}

func (c *Core) applyOne(now time.Time, index, ref uint64, cmd []byte, took func(time.Duration)) error {
	p, own := c.pending.take(ref)
	var rec image.Record
	if own && p.rec != nil {
		// cmd was encoded from this record, so decoding would give an equal one. The record's memory is valid until its request gets a
		// response.
		rec = p.rec
	} else {
		var err error
		if rec, err = c.decoder.Decode(cmd); err != nil {
			return err
		}
	}
	laneChanges := c.m.Image().LaneChanges()
	out := c.m.ApplyAt(index, rec)
	if st := c.m.Image(); st.LaneChanges() != laneChanges {
		c.lanes.publish(lane.NewTables(st.LaneTables()))
	}
	if _, ok := rec.(*image.ScaledApp); ok {
		c.apps.publish(c.m.Image().Apps())
	}
	c.topics.Applied(rec)
	if stage, ok := rec.(*image.TxnStage); ok && c.staged != nil {
		c.staged(stage.Txn)
	}
	c.assigned.applied(c.m, rec)
	c.homes.applied(c.m.Image(), rec)
	c.known.applied(c.m.Image(), rec)
	if own {
		if took != nil {
			took(now.Sub(p.proposedAt))
		}
		c.step(now, event.Committed{Token: p.token, Outcome: out})
	}
	return nil
}
