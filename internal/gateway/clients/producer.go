package clients

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// Producer is the sender of a Produce request. It is never changed.
type Producer struct {
	lane.Client
	library *Library
}

// NewProducer returns the sender of a Produce request of a version.
func (cn *Conn) NewProducer(clientID string, version int16) *Producer {
	c := &Producer{cn.Sender(clientID), cn.libraryOf(clientID, kmsg.Produce, version)}
	cn.notePublisher(publisherOf(c.library, clientID), c.Client)
	return c
}

// CountIn returns the highest [lane.ScopedClient.Count] that the producer can have been shown.
func (c *Producer) CountIn(t *lane.Table) int32 { return t.HighestCountOf(c.Client) }

// InAnyScope reports whether the producer may be shown the lanes of any topic.
func (c *Producer) InAnyScope(tables *lane.Tables) bool {
	return tables.Any(func(t *lane.Table) bool { return c.CountIn(t) > 0 })
}

// MergesSequences reports whether a producer in the scope may use several numbers for one partition.
func (reg *Registry) MergesSequences(c *Producer, t *lane.Table) bool {
	if reach, _ := t.ReachOf(c.Client); reach == 0 || !c.library.distinct {
		return true
	}
	_, has := reg.activity.age(lane.NeedsCount, c.Client, t.Topic)
	return has
}

// NoteProducer remembers a producer. topic is the name or the id.
func (reg *Registry) NoteProducer(c *Producer, topic string, now time.Time) {
	reg.activity.note(lane.Produced, c.Client, topic, now)
	if !c.library.distinct {
		reg.activity.note(producedUnknown, c.Client, topic, now)
	}
}

// NoteTranslated remembers a scoped client that produces to numbers above the real partitions.
func (cn *Conn) NoteTranslated(c *Producer, t *lane.Table, transactional bool) {
	if t.CountOf(c.Client) == 0 || t.BlanksOnly() {
		return // dead letters
	}
	cn.registry.activity.note(lane.ProducedToLane, c.Client, t.Topic, time.Now())
	if c.library.distinct && (transactional || !c.library.unqueued) {
		cn.registry.activity.note(lane.NeedsCount, c.Client, t.Topic, time.Now())
	}
	cn.warnCollision(t.Topic, c.ID)
}
