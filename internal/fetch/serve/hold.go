package serve

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/session"
)

// A whole partition can be held like a lane. The broker still answers for it, so its errors and bounds are real, but its records are removed.

// holdsWhole reports whether any whole partition is held for a client. None of its requests passes through then: one that continues a
// broker's session need not name the partition.
func (c *Conn) holdsWhole(resolver Resolver, clientID string) bool {
	return resolver.tables.HasWholeHolds() && resolver.tables.HoldsAnyWhole(c.client.Sender(clientID), time.Now().UnixMilli())
}

func (f *cachedFetch) isHeldWhole(t fetchTopic, partition int32) bool {
	return t.lanes != nil && len(t.lanes.Holds) > 0 && t.lanes.HoldsWhole(f.conn.client.Sender(f.clientID), partition, f.arrived.UnixMilli())
}

// removeHeldRecords empties the held partitions in the broker's response.
func (f *cachedFetch) removeHeldRecords() {
	for i := range f.fromBroker.Topics {
		t := &f.fromBroker.Topics[i]
		topic := f.topics[session.TopicOf(t.Topic, t.TopicID)]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; f.isHeldWhole(topic, p.Partition) {
				p.RecordBatches, p.AbortedTransactions = []byte{}, nil
			}
		}
	}
}
