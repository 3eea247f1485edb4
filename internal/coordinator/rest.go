package coordinator

import (
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
)

// CommittedOffset is what a classic group has committed for a partition.
type CommittedOffset struct {
	Group     string
	Topic     string
	ID        image.TopicID
	Partition int32
	Offset    int64
}

// OffsetsOf returns the offsets that classic groups have committed for topics; none on a follower. Partition counts are ignored.
func (l *Loop) OffsetsOf(topics []Topic) (all []CommittedOffset) {
	_ = l.call(func(time.Time) {
		if !l.core.leading {
			return
		}
		for _, t := range topics {
			l.core.m.Image().OffsetsOf(t.Name, t.ID, func(group string, partition int32, offset int64) {
				all = append(all, CommittedOffset{group, t.Name, t.ID, partition, offset})
			})
		}
	})
	return all
}

// Rest has committed offsets moved on, see [image.OffsetRest]. It does not wait for that.
func (l *Loop) Rest(records []*image.OffsetRest) {
	l.do(func(now time.Time) { l.core.Rest(now, records) })
}

// Rest is [Loop.Rest].
func (c *Core) Rest(now time.Time, records []*image.OffsetRest) {
	c.effects(now, c.m.Step(now, event.Rest{Records: records}))
}
