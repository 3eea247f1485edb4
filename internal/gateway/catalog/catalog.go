package catalog

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// Lanes is the source of the lane tables.
type Lanes interface {
	// LaneTables returns the tables that this daemon has applied, nil if there are none, and a channel that is closed when they are
	// replaced. Any goroutine may call it; it must not block.
	LaneTables() (tables *lane.Tables, replaced <-chan struct{})
}

// laneGroups is an optional extension of [Lanes].
type laneGroups interface {
	// MayHoldLanes reports whether the members of a group may be assigned lanes of a topic. It must not block.
	MayHoldLanes(group, topic string) bool
}

// laneMembers is an optional extension of [Lanes].
type laneMembers interface {
	// LaneSubscribers returns the groups with lanes switched on that have a client as a member. It must not block.
	LaneSubscribers(lane.Client) []lane.Subscriber
}

// Scaling is the source of the Kafka Streams applications that are scaled in place. Its methods are safe for concurrent use.
type Scaling interface {
	// Knowledge is called for most requests of Kafka Streams, and must not block.
	Knowledge() fence.Knowledge
	// Current reports whether the leader confirms that a record still has the application's factor and inputs.
	Current(ctx context.Context, app *scale.App) bool
	// Processed returns, for each real partition of an input, the lowest committed offset of its tasks; 0 if one has none.
	Processed(app *scale.App, input *scale.Input) []int64
}

// Catalog is safe for concurrent use. Its fields must not change.
type Catalog struct {
	Context  context.Context // ends when the server stops
	Metadata *kafka.Directory
	Lanes    Lanes   // nil: no topic has lanes
	Scaling  Scaling // nil: no application is scaled
}

// LaneTables returns the present tables; nil if no topic has one.
func (c *Catalog) LaneTables() *lane.Tables {
	if c.Lanes == nil {
		return nil
	}
	tables, _ := c.Lanes.LaneTables()
	return tables
}

// TableOf returns the table of a topic in a message: by id if the message has one, else by name. It may be nil.
func TableOf(tables *lane.Tables, name string, id [16]byte) *lane.Table {
	if id != ([16]byte{}) {
		return tables.ByID(id)
	}
	return tables.ByName(name)
}

// laneTopicAge is how old the cached id and partition count of a topic with lanes may be, and how long a request waits for newer ones.
const laneTopicAge = time.Second

// TopicState is the state in Kafka of the topic that a table names.
type TopicState struct {
	Known      bool  // Kafka is known to have a topic of that name
	Recreated  bool  // the name has another id now, so the table does not apply
	Partitions int32 // Kafka's count, or the table's if the leader has seen it grow first
}

// TopicOfTable looks up the topic of a table. While Kafka does not respond, the result is the cached state, however old.
func (c *Catalog) TopicOfTable(t *lane.Table) TopicState {
	dir := c.Metadata
	id, partitions, ok := dir.LookupName(t.Topic)
	if !ok || id != t.ID || !dir.FreshName(t.Topic, laneTopicAge) {
		ctx, cancel := context.WithTimeout(c.Context, laneTopicAge)
		defer cancel()
		_ = dir.RefreshTopics(ctx, []string{t.Topic}, nil) // after an error the cached topic stays
		id, partitions, ok = dir.LookupName(t.Topic)
	}
	return TopicState{Known: ok && partitions > 0, Recreated: ok && id != t.ID, Partitions: max(partitions, t.Partitions)}
}

// ShownOf returns the real partition count of a topic, and the count that a client with a [lane.ScopedClient.Count] is shown. ok is
// false unless that includes lanes.
func (c *Catalog) ShownOf(t *lane.Table, count int32) (partitions, shown int32, ok bool) {
	if count == 0 {
		return 0, 0, false
	}
	state := c.TopicOfTable(t)
	partitions, shown = t.Real(state.Partitions), t.ShownFor(count, state.Partitions)
	return partitions, shown, !state.Recreated && shown > partitions
}

// MayHoldLanes reports whether the members of a group may be assigned lanes of a topic.
func (c *Catalog) MayHoldLanes(group, topic string) bool {
	groups, ok := c.Lanes.(laneGroups)
	return !ok || groups.MayHoldLanes(group, topic)
}

// Subscribers returns the groups with lanes switched on that have a client as a member; nil if there are none.
func (c *Catalog) Subscribers(client lane.Client) []lane.Subscriber {
	if members, ok := c.Lanes.(laneMembers); ok {
		return members.LaneSubscribers(client)
	}
	return nil
}

// Knowledge returns what this daemon knows of the scaled applications.
func (c *Catalog) Knowledge() fence.Knowledge {
	if c.Scaling == nil {
		return fence.Knowledge{}
	}
	return c.Scaling.Knowledge()
}

// ScopeOf returns the treatment of a client, whose id tells its application.
func (c *Catalog) ScopeOf(clientID string) fence.Client { return c.Knowledge().Client(clientID) }
