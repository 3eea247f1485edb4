package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// checkFirst fails unless a key's first waiting record, at the offset first, is the one that a skip without an offset means. If Kafka has
// deleted the bad record, the first one may be its correction.
func (c *keyClient) checkFirst(ctx context.Context, k *laneconfig.ParkedKey, first int64) error {
	advice := fmt.Sprintf("the key's first waiting record is now at offset %d: keys retry delivers it, and keys skip --partition %d --offset %[1]d drops it",
		first, k.Partition)
	from := k.Committed
	switch {
	case k.FirstOffset != nil:
		from = *k.FirstOffset
	case k.LostRecords > 0:
		return fmt.Errorf("records of the key were deleted while it was parked; %s", advice)
	}
	if first < from {
		return fmt.Errorf("the key was parked at offset %d, and has gone back since; %s", from, advice)
	}
	// Kafka deletes a key's records oldest first, so the search ends at any record of the key, even one that is processed by now.
	next, found := from, false
	err := c.log(k.Topic, k.Partition).each(ctx, from, first+1, func(r *kgo.Record) bool {
		if r.Offset != next {
			return false
		}
		next++
		found = !r.Attrs.IsControl() && slotOf(c.state.Order, r) == k.Slot
		return !found
	})
	if err != nil || found {
		return err
	}
	return fmt.Errorf("the record at offset %d is deleted, and may be the one for which the key was parked; %s", next, advice)
}
