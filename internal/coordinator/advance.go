package coordinator

import (
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
)

// CommittedOffset is a group's offset of a partition.
type CommittedOffset struct {
	Group     string
	Topic     string
	ID        image.TopicID
	Partition int32
	Offset    int64 // -1: the group has none
	Epoch     int32
	// Origin is the offset that a client has committed, -1 if none has; it differs from Offset where this leader has advanced that.
	Origin int64
}

// advances remembers, by group, the offsets that this leader has advanced. After an election they count as the clients' own.
type advances map[string]map[topicPartition]advance

type topicPartition struct {
	topic     string
	partition int32
}

// advance records that a client has committed origin, and that the offset was advanced to limit at most.
type advance struct {
	id            image.TopicID
	origin, limit int64
}

func (a advance) covers(id image.TopicID, offset int64) bool {
	return a.id == id && a.origin < offset && offset <= a.limit
}

func (a *advances) put(group string, tp topicPartition, v advance) {
	if *a == nil {
		*a = make(advances)
	}
	if (*a)[group] == nil {
		(*a)[group] = make(map[topicPartition]advance)
	}
	(*a)[group][tp] = v
}

// OffsetsOf returns the offsets of topics in all but range groups; none on a follower. A group whose members are, or were, assigned the
// whole topic is also listed for the partitions of which it has no offset.
func (l *Loop) OffsetsOf(topics []Topic) (all []CommittedOffset) {
	_ = l.call(func(time.Time) { all = l.core.OffsetsOf(topics) })
	return all
}

// OffsetsOf is [Loop.OffsetsOf]. It forgets the advances of other offsets.
func (c *Core) OffsetsOf(topics []Topic) (all []CommittedOffset) {
	if !c.leading {
		return nil
	}
	before := c.advanced
	c.advanced = nil
	for _, im := range c.m.Image().Groups() {
		for _, t := range topics {
			offsets := im.PlainOffsets(t.Name, t.ID)
			if offsets == nil {
				continue
			}
			whole := im.WholeTopics().Has(t.Name)
			for partition := range t.Partitions {
				o, ok := offsets.Get(partition)
				if !ok && !whole {
					continue
				}
				if !ok {
					o.Offset, o.Epoch = -1, -1
				}
				out, tp := CommittedOffset{im.Name, t.Name, t.ID, partition, o.Offset, o.Epoch, o.Offset}, topicPartition{t.Name, partition}
				if a := before[im.Name][tp]; a.covers(t.ID, o.Offset) {
					out.Origin = a.origin
					c.advanced.put(im.Name, tp, a)
				}
				all = append(all, out)
			}
		}
	}
	return all
}

// Advance proposes to move committed offsets; see [image.OffsetRest]. It does not wait for the result.
func (l *Loop) Advance(records []*image.OffsetRest) {
	l.do(func(now time.Time) { l.core.Advance(now, records) })
}

// Advance is [Loop.Advance].
func (c *Core) Advance(now time.Time, records []*image.OffsetRest) {
	if !c.leading {
		return
	}
	for _, r := range records {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				tp := topicPartition{t.Name, p.Partition}
				a := c.advanced[r.Group][tp]
				if !a.covers(t.ID, p.From) {
					a = advance{id: t.ID, origin: p.From}
				}
				a.limit = max(a.limit, p.To)
				c.advanced.put(r.Group, tp, a)
			}
		}
	}
	c.effects(now, c.m.Step(now, event.Rest{Records: records}))
}

// keepAdvanced replaces an offset that a client commits again by the one to which it was advanced. Flink and aiokafka repeat their last
// commit at every interval, and the lag would never stay at 0.
func (c *Core) keepAdvanced(commit *event.Commit) {
	advanced := c.advanced[commit.Group]
	if len(advanced) == 0 {
		return
	}
	for i := range commit.Topics {
		t := &commit.Topics[i]
		offsets := c.m.Image().Group(commit.Group).PlainOffsets(t.Name, t.ID)
		for j := 0; offsets != nil && j < len(t.Partitions); j++ {
			p := &t.Partitions[j]
			tp := topicPartition{t.Name, p.Partition}
			stored, ok := offsets.Get(p.Partition)
			if a := advanced[tp]; a.origin != p.Offset {
				delete(advanced, tp)
			} else if ok && a.covers(t.ID, stored.Offset) {
				p.Offset, p.LeaderEpoch = stored.Offset, stored.Epoch
			}
		}
	}
}
