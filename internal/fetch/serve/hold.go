package serve

import (
	"time"
	"unique"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// A whole partition can be held like a lane. The broker still answers for it, so its errors and bounds are real, but its records are removed.

// holdsWhole reports whether any whole partition is held for a client. None of its requests passes through then: one that continues a
// broker's session need not name the partition.
func (c *Conn) holdsWhole(resolver Resolver, clientID string) bool {
	holds := func(tables *lane.Tables) bool {
		return tables.HasWholeHolds() && tables.HoldsAnyWhole(c.client.Sender(clientID), time.Now().UnixMilli())
	}
	return holds(resolver.tables) || resolver.doubt != nil && holds(resolver.doubt.Challenges)
}

func (f *cachedFetch) isHeldWhole(t fetchTopic, partition int32, offset int64) bool {
	return t.lanes != nil && len(t.lanes.Holds) > 0 && t.lanes.HoldsWhole(f.conn.client.Sender(f.clientID), partition, f.arrived.UnixMilli()) ||
		f.isChallenged(t, partition, offset)
}

// isChallenged reports whether a fetch is at the chosen offset of a challenge, which the tables may still lack after a start.
func (f *cachedFetch) isChallenged(t fetchTopic, partition int32, offset int64) bool {
	challenges := func(table *lane.Table) bool {
		return table != nil && len(table.Holds) > 0 && table.Challenges(f.conn.client.Sender(f.clientID), partition, offset)
	}
	return challenges(t.lanes) ||
		t.doubt != nil && (challenges(t.doubt.Challenges.ByName(t.requested.Name)) || challenges(t.doubt.Challenges.ByID(t.requested.ID)))
}

// removeHeldRecords empties the held partitions in the broker's response. If retention has passed a chosen offset, the client must not reset.
func (f *cachedFetch) removeHeldRecords() {
	for i := range f.direct {
		name := session.TopicOf(f.direct[i].Topic, f.direct[i].TopicID)
		for _, asked := range f.direct[i].Partitions {
			if topic := f.topics[name]; f.isHeldWhole(topic, asked.Partition, asked.FetchOffset) {
				f.removeRecords(name, asked.Partition, f.isChallenged(topic, asked.Partition, asked.FetchOffset))
			}
		}
	}
}

func (f *cachedFetch) removeRecords(topic unique.Handle[session.Topic], partition int32, challenged bool) {
	for i := range f.fromBroker.Topics {
		t := &f.fromBroker.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if p.Partition != partition || session.TopicOf(t.Topic, t.TopicID) != topic {
				continue
			}
			p.RecordBatches, p.AbortedTransactions = []byte{}, nil
			if challenged && p.ErrorCode == kerr.OffsetOutOfRange.Code {
				p.ErrorCode = codeNone
				p.HighWatermark, p.LastStableOffset = -1, -1
			}
		}
	}
}
