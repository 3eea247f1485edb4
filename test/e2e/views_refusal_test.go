package e2e

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

// malformedBatch has a valid checksum, and claims a codec that its records do not have.
func malformedBatch() []byte {
	const lz4 = 3
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, Attributes: lz4, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: []byte("not an lz4 frame"),
	}
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// One daemon reads the batch, and the others have to request that from it.
func TestEveryDaemonShowsARefusedBatch(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	kafka, reader := c.kafka.ListenAddrs()[0], c.node(1)
	resizeTopic(t, kafka, "orders", 1)
	resizeTopic(t, kafka, "other", 1)
	produce(t, kafka, "orders", 0, 5)
	write := kmsg.NewPtrProduceRequest()
	write.Acks, write.Topics = -1, []kmsg.ProduceRequestTopic{{
		Topic: "orders", TopicID: c.kafka.TopicInfo("orders").TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: malformedBatch()}},
	}}
	written, err := write.RequestWith(testContext(t), seed{kafkaClient(t, kafka)})
	require.NoError(t, err)
	require.Zero(t, written.Topics[0].Partitions[0].ErrorCode)
	for _, topic := range []string{"orders", "other"} {
		lab.Await(t, func(a *lab.Attempt) {
			r := reader.views("create", topic+".x2", "--of", topic, "--factor", "2")
			require.Contains(a, reader.views("list").stdout, topic+".x2", r.stderr)
		})
	}

	fetch, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = 5, 1<<20
	fetch.Version, fetch.Topics = 12, []kmsg.FetchRequestTopic{{Topic: "orders.x2", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	conn := dial(t, reader.Bootstrap)
	lab.Await(t, func(a *lab.Attempt) {
		resp, err := conn.Request(fetch)
		require.NoError(a, err)
		require.Equal(a, kerr.CorruptMessage.Code, resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode)
	})

	for _, d := range c.nodes {
		v := d.awaitView("orders.x2", func(v httpapi.View) bool { return v.RefusedBatches != nil })
		require.Len(t, v.RefusedBatches, 1)
		require.EqualValues(t, 5, v.RefusedBatches[0].Offset)
		require.Contains(t, v.RefusedBatches[0].Reason, "lz4")
		require.Empty(t, d.awaitView("other.x2", sized(2)).RefusedBatches)
		refused, err := d.Metric(testContext(t), "coordinatord_view_refused_batches")
		require.NoError(t, err)
		require.Equal(t, d == reader, refused == 1)
	}
	require.Regexp(t, `serves only up to a batch that cannot be split\n  warning: consumers stop at offset 5 of partition 0 of its topic, .*lz4`, reader.views("describe", "orders.x2").stdout)
}
