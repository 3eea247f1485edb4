package service

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// firstWaitingTimeout bounds the delay of a park by the search for its first record.
const firstWaitingTimeout = 2 * time.Second

// firstWaiting returns the offset of the first uncommitted record of a slot that is to be parked, or as far as the search for it has got.
func firstWaiting(ctx context.Context, loop *coordinator.Loop, records *cache.Cache, c *event.ChangePark) int64 {
	log := fetch.Log{Topic: c.Topic, Partition: c.Partition}
	cursor := fetch.Cursor{Selector: fetch.Slots(keyrange.Range{Lo: c.Slot, Hi: c.Slot})}
	committed := false
	loop.ReadImage(func(st *image.State) {
		log.TopicID = st.PresentID(c.Topic, c.ID)
		if im := st.Group(c.Group); im != nil {
			cursor.Order = im.Order
			cursor.From, committed = slotOffset(im, c.Topic, log.TopicID, c.Partition, c.Slot)
		}
	})
	if !committed {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, firstWaitingTimeout)
	defer cancel()
	effort := cache.Effort{MayRead: func() bool { return true }, Until: cache.NoEnd}
	next, _ := records.Next(ctx, fetch.Search{Log: log, Cursors: []fetch.Cursor{cursor}}, effort) // after an error the offset is the cursor's
	return next[0].Offset
}
