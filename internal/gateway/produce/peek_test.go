package produce

import (
	"bytes"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/wire"
)

func sampleProduce(version int16) []byte {
	entries := []kmsg.ProduceRequestTopicPartition{{Partition: 0, Records: []byte("first")}, {Partition: 1}, {Partition: 100, Records: []byte("last")}}
	return (&kmsg.ProduceRequest{Version: version, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "a", TopicID: [16]byte{'a'}, Partitions: entries}, {Topic: "b", TopicID: [16]byte{'b'}}, {Topic: "c", TopicID: [16]byte{'c'}, Partitions: entries},
	}}).AppendTo(nil)
}

// FuzzScanProduce: of any beginning of a request, the scan says only what is true of the whole.
func FuzzScanProduce(f *testing.F) {
	for version := range int16(14) {
		for cut := range len(sampleProduce(version)) / 7 {
			f.Add(version, sampleProduce(version), uint(7*cut+int(version)), int32(100+cut%2))
		}
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte, cut uint, from int32) {
		firstOf := func(topic string) int32 {
			if topic != "" && topic[0] == 'c' {
				return from
			}
			return noNumber
		}
		var seen []string
		scan := func(b []byte) produceScan {
			seen = nil
			return scanProduce(version, b, func(topic []byte) int32 { seen = append(seen, string(topic)); return firstOf(string(topic)) })
		}
		whole := scan(body)
		msg, err := wire.Decode(int16(kmsg.Produce), version, body)
		if err != nil {
			return
		}
		var topics []string
		found := false
		for _, topic := range msg.(*kmsg.ProduceRequest).Topics {
			key := topicKey(version, topic.Topic, topic.TopicID)
			topics = append(topics, key)
			found = found || firstOf(key) != noNumber && slices.ContainsFunc(topic.Partitions, func(p kmsg.ProduceRequestTopicPartition) bool { return p.Partition >= from })
		}
		require.Equal(t, produceScan{acks: msg.(*kmsg.ProduceRequest).Acks, found: found, complete: !found}, whole)
		start := scan(body[:min(cut, uint(len(body)))])
		require.False(t, start.found && !found)
		if start.complete {
			require.False(t, found)
			require.Equal(t, topics, seen)
		}
	})
}

// FuzzRenumberProducer: no byte changes but those of producer ids and CRCs, and a CRC is right afterwards only if it was before.
func FuzzRenumberProducer(f *testing.F) {
	batch := (&kmsg.RecordBatch{Length: split.HeaderBytes - 12 + 3, Magic: 2, ProducerID: 5, Records: []byte("abc")}).AppendTo(nil)
	f.Add(batch, uint16(100))
	f.Add(slices.Concat(batch, batch, batch[:20]), uint16(1))
	f.Fuzz(func(t *testing.T, records []byte, number uint16) {
		changed := bytes.Clone(records)
		if !renumberProducer(changed, int32(number)) {
			return
		}
		var before, after kmsg.RecordBatch
		if before.ReadFrom(records) == nil && after.ReadFrom(changed) == nil && before.Magic == 2 && before.ProducerID >= 0 && before.Length >= split.HeaderBytes-12 {
			damage := func(b *kmsg.RecordBatch, raw []byte) uint32 {
				return uint32(b.CRC) ^ crc32.Checksum(raw[21:12+b.Length], crc32.MakeTable(crc32.Castagnoli))
			}
			require.Equal(t, damage(&before, records), damage(&after, changed))
			before.ProducerID, before.CRC = laneProducerID(before.ProducerID, int32(number)), after.CRC
			require.Equal(t, before, after)
		}
		require.True(t, renumberProducer(changed, int32(number)))
		require.True(t, bytes.Equal(records, changed), "the change is its own inverse")
	})
}

// Daemons of two releases must agree, or a retry through the other one is stored twice.
func TestLaneProducerIDsNeverChange(t *testing.T) {
	require.EqualValues(t, 0x4006_4000_0000_03e8, laneProducerID(1000, 100))
}

type fixedTables struct{ tables *lane.Tables }

func (f fixedTables) LaneTables() (*lane.Tables, <-chan struct{}) { return f.tables, nil }

func TestProduceToTopicsWithoutLanesDoesNotAllocate(t *testing.T) {
	table := &lane.Table{Topic: "orders", ID: [16]byte{1}, Partitions: 1, First: 100}
	table.Show(lane.Client{ID: "viewer"}, 128)
	topics := &catalog.Catalog{Lanes: fixedTables{lane.NewTables([]*lane.Table{table})}}
	registry := clients.NewRegistry(topics, zap.NewNop())
	cn := New(Config{Catalog: topics, Clients: registry}).Open(nil, registry.Open(false))
	for _, version := range []int16{7, 13} {
		for _, clientID := range [][]byte{[]byte("viewer"), []byte("outsider")} {
			body, route := sampleProduce(version), wire.Look
			require.Zero(t, testing.AllocsPerRun(100, func() { route, _ = cn.Peek(wire.Header{Version: version}, clientID, body, false) }))
			require.Equal(t, wire.Forward, route)
		}
	}
}
