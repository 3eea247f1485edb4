package exactlyonce

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// transactionVersion returns the finalized transaction.version at an address.
func transactionVersion(t *testing.T, addr string) int16 {
	t.Helper()
	resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1}).RequestWith(t.Context(), testbed.NewClient(t, addr).SeedBrokers()[0])
	require.NoError(t, err)
	if i := slices.IndexFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.Name == "transaction.version" }); i >= 0 {
		return resp.FinalizedFeatures[i].MaxVersionLevel
	}
	return 0
}

// A producer times out on a commit of offset 5 and aborts. The request arrives during its next transaction, which has processed one
// record. The producer uses the protocol that it is offered.
func TestALateCommitStaysOutOfTheNextTransactionWhereItDoesOnKafka(t *testing.T) {
	b := testbed.Start(t, testbed.Options{})
	resumesAt := func(name, addr string) int64 {
		id, ctx := b.GroupID(name), t.Context()
		second := transactionVersion(t, addr) >= 2
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 5) // with topic names
		if !second {
			versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 4)
			versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)
		}
		client := testbed.NewClient(t, addr, kgo.MaxVersions(versions))
		var producer int64
		var epoch int16
		b.Await("a producer id", func(c *assert.CollectT) {
			resp, err := (&kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1}).RequestWith(ctx, client)
			require.NoError(c, err)
			require.Zero(c, resp.ErrorCode)
			producer, epoch = resp.ProducerID, resp.ProducerEpoch
		})
		commit := func(c require.TestingT, epoch int16, offset int64) error {
			resp, err := (&kmsg.TxnOffsetCommitRequest{
				TransactionalID: id, Group: id, ProducerID: producer, ProducerEpoch: epoch, Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: b.Topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}},
			}).RequestWith(ctx, client)
			require.NoError(c, err)
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		stage := func(offset int64) {
			b.Await("the offset is staged", func(c *assert.CollectT) {
				if !second {
					resp, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Group: id}).RequestWith(ctx, client)
					require.NoError(c, err)
					require.Zero(c, resp.ErrorCode)
				}
				require.NoError(c, commit(c, epoch, offset))
			})
		}
		end := func(commits bool) {
			b.Await("the transaction ends", func(c *assert.CollectT) {
				resp, err := (&kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Commit: commits}).RequestWith(ctx, client)
				require.NoError(c, err)
				require.Zero(c, resp.ErrorCode)
				if second {
					epoch = resp.ProducerEpoch
				}
			})
		}
		stage(5)
		late := epoch
		end(false)
		stage(1)
		t.Logf("%s: the late commit gets %v", name, commit(t, late, 5))
		end(true)
		var offset int64
		b.Await("the offset is stable", func(c *assert.CollectT) {
			resp, err := (&kmsg.OffsetFetchRequest{Group: id, RequireStable: true}).RequestWith(ctx, client)
			require.NoError(c, err)
			require.Len(c, resp.Topics, 1)
			require.Zero(c, resp.Topics[0].Partitions[0].ErrorCode)
			offset = resp.Topics[0].Partitions[0].Offset
		})
		return offset
	}
	want := int64(5)
	if transactionVersion(t, b.Kafka.Bootstrap()) >= 2 {
		want = 1
	}
	require.Equal(t, want, resumesAt("kafka", b.Kafka.Bootstrap()))
	require.Equal(t, want, resumesAt("daemon", b.Daemons.Bootstrap()))
}
