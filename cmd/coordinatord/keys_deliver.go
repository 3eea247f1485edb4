package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// endDeliveryTimeout is the time that an interrupted command takes to end its delivery.
const endDeliveryTimeout = 5 * time.Second

// deliverEarlier has a consumer process the records that wait before the one to skip. The consumer may still have the key afterwards.
func (a *app) deliverEarlier(ctx context.Context, c *keyClient, s *skip, change laneconfig.KeyChange) error {
	deadline, _ := ctx.Deadline()
	change.Op, change.To = laneconfig.Deliver, s.lastEarlier+1
	change.Millis = max(1, time.Until(deadline).Milliseconds())
	earlier := fmt.Sprintf("%s before offset %d", plural(s.earlier, "uncommitted record"), s.offset)
	err := c.change(ctx, change, false)
	if err == nil {
		fmt.Fprintf(a.stderr, "Delivering the key's %s.\n", earlier)
		err = c.awaitDelivered(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("nothing was skipped: the key had %s: %w; --with-earlier drops those too, and --to keeps a copy", earlier, err)
	}
	return nil
}

// awaitDelivered waits for the commit of the earlier records, and ends their delivery.
func (c *keyClient) awaitDelivered(ctx context.Context, s *skip) error {
	for await.Sleep(ctx, keysPoll) {
		if c.refresh(ctx) != nil { // a daemon may be restarting
			continue
		}
		switch k, err := c.parked(s.namedKey); {
		case err != nil:
			return err
		case k.Committed+s.resumeGap() > s.lastEarlier:
			return c.endDelivery(ctx, s.namedKey)
		case !k.Delivering:
			return errors.New("their delivery has ended before their commit")
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endDeliveryTimeout)
	defer cancel()
	_ = c.endDelivery(ctx, s.namedKey) // it also expires
	return errors.New("no consumer has committed them in time, and the key stays parked; if one of them fails too, skip that one first")
}

func (c *keyClient) endDelivery(ctx context.Context, t *namedKey) error {
	return c.change(ctx, laneconfig.KeyChange{Op: laneconfig.Deliver, Topic: t.topic, Partition: t.partition, Slot: t.slot}, false)
}
