package topologies

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func (r *run) input(n node) string { return fmt.Sprint(r.inputPrefix(), n.ID) }

// createInputs creates the topics of the sources among the nodes, and fills the tables that have each key.
func (r *run) createInputs(nodes []node) {
	r.subject.createOwnTopics(nodes)
	r.reference.createOwnTopics(nodes)
	for _, n := range nodes {
		if n.isSource() {
			r.CreateTopic(r.input(n), testbed.Topic{Partitions: int32(r.partitions)})
		}
		if r.hasEachKey(n) {
			r.Produce(r.producer, r.records(n, 0))
		}
	}
}

// ownTopic returns the topic through which a node of an application passes its records. Composer.java has the same name.
func (a *application) ownTopic(n node) string { return fmt.Sprint(a.id, "-node", n.ID) }

func (a *application) createOwnTopics(nodes []node) {
	for _, n := range nodes {
		if n.isOwnTopic() {
			a.CreateTopic(a.ownTopic(n), testbed.Topic{Partitions: int32(n.Partitions)})
		}
	}
}

// hasEachKey holds for global tables, which never change, and for the foreign table of an inner join. If a row loses its partner there
// and is updated at once, its former result can stay, also on plain Kafka. The example change-data has no such updates, and deletes partners.
func (s *scenario) hasEachKey(table node) bool {
	return table.is("globalTable") || slices.ContainsFunc(s.nodes, func(n node) bool { return n.is("foreignKeyJoin") && n.With == table.ID })
}

// stoppedRecords changes and deletes entries, ahead of the next round in event time. The applications must be stopped: a running task
// could join a later record before it learns of the update.
func (r *run) stoppedRecords() (updates []*kgo.Record) {
	for _, n := range r.release {
		if !n.is("table", "versionedTable") {
			continue
		}
		for i, record := range r.records(n, 0) {
			switch (i + r.round) % 6 {
			case 0, 1: // the entry that the scaling has moved stays in use
				continue
			case 2:
				if !r.hasEachKey(n) {
					record.Value = nil
				}
			}
			updates = append(updates, record)
		}
	}
	return updates
}

func (r *run) roundRecords() (records []*kgo.Record) {
	for _, n := range r.release {
		if n.is("stream") {
			records = append(records, r.records(n, 10*time.Second)...)
		}
	}
	return records
}

// records returns a record for each key of a source, at some time into this round. The last two digits of a value tell its key.
func (r *run) records(source node, after time.Duration) (records []*kgo.Record) {
	for i := range source.Keys {
		record := &kgo.Record{
			Topic: r.input(source), Key: r.encode(source, source.FirstKey+i),
			Value:     binary.BigEndian.AppendUint64(nil, uint64((source.ID*1000+r.round)*100+i)),
			Timestamp: r.epoch.Add(time.Duration(r.round)*time.Minute + after + time.Duration(source.ID*100+i)*time.Millisecond),
		}
		record.Partition = int32((i + r.round) % r.partitions)
		if record.Key != nil {
			record.Partition = r.partition(record.Key, source.librdkafka)
		}
		records = append(records, record)
	}
	return records
}

// encode returns a key as the producer of a source writes it. Keys.java has the application's side.
func (s *scenario) encode(source node, key int) []byte {
	switch {
	case source.ID == 0 && s.keyless:
		return nil
	case source.ID == 0 && s.spaced():
		return fmt.Appendf(nil, `{"id": %d}`, key)
	case s.encoding == "json":
		return fmt.Appendf(nil, `{"id":%d}`, key)
	case s.encoding == "int":
		return binary.BigEndian.AppendUint32(nil, uint32(key))
	case s.encoding == "long":
		return binary.BigEndian.AppendUint64(nil, uint64(key))
	case s.encoding == "framed": // with the header of a schema registry
		return binary.BigEndian.AppendUint64([]byte{0, 0, 0, 0, 42}, uint64(key))
	}
	return fmt.Appendf(nil, "customer-%d", key)
}
