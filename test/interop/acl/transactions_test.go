package acl

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const transactionalID = "x-own"

// txnCommit has the producer id of nobody, so a commit with all permissions ends at INVALID_PRODUCER_ID_MAPPING.
func txnCommit(version int16, group string, names ...string) func(topics) kmsg.Request {
	return func(ids topics) kmsg.Request {
		r := kmsg.NewPtrTxnOffsetCommitRequest()
		r.Version, r.TransactionalID, r.Group, r.ProducerID = version, transactionalID, group, 1<<40
		for _, t := range commit(10, group, names...)(ids).(*kmsg.OffsetCommitRequest).Topics {
			r.Topics = append(r.Topics, kmsg.TxnOffsetCommitRequestTopic{
				Topic: t.Topic, TopicID: t.TopicID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 7, LeaderEpoch: -1}},
			})
		}
		return r
	}
}

// awaitTransactions waits until Kafka has created and loaded its transaction log, and the target asks it.
func (g *target) awaitTransactions() {
	lookup := find(4, transactionalID)(g.ids).(*kmsg.FindCoordinatorRequest)
	lookup.CoordinatorType = 1
	require.EventuallyWithT(g.t, func(t *assert.CollectT) {
		c := as(g.t, g.addr, super) // a daemon closes the connection until all have announced the API
		_, err := c.ask(lookup)
		require.NoError(t, err)
		resp, err := c.ask(txnCommit(4, own, orders)(g.ids))
		require.NoError(t, err)
		require.Equal(t, int16(49), resp.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	}, time.Minute, 100*time.Millisecond)
}

// transactionWithLeastPermissions commits an offset in a transaction. Neither the client nor the daemon has a permission to spare.
func transactionWithLeastPermissions(t *testing.T, g *target) {
	c := as(t, g.addr, "reader")
	ask := func(t require.TestingT, req kmsg.Request) kmsg.Response {
		resp, err := c.ask(req)
		require.NoError(t, err)
		return resp
	}
	var producer *kmsg.InitProducerIDResponse
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		producer = ask(t, &kmsg.InitProducerIDRequest{Version: 1, TransactionalID: new(transactionalID), TransactionTimeoutMillis: 600_000}).(*kmsg.InitProducerIDResponse)
		require.Zero(t, producer.ErrorCode)
	}, time.Minute, 100*time.Millisecond)
	id, epoch := producer.ProducerID, producer.ProducerEpoch
	for _, version := range []int16{4, 5} {
		req := txnCommit(version, own, orders)(g.ids).(*kmsg.TxnOffsetCommitRequest)
		req.ProducerID, req.ProducerEpoch, req.Topics[0].Partitions[0].Offset = id, epoch, int64(version)
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			if version < 5 {
				ask(t, &kmsg.AddOffsetsToTxnRequest{TransactionalID: transactionalID, ProducerID: id, ProducerEpoch: epoch, Group: own})
			}
			require.Zero(t, ask(t, req).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
		}, time.Minute, 100*time.Millisecond)
		end := &kmsg.EndTxnRequest{Version: version, TransactionalID: transactionalID, ProducerID: id, ProducerEpoch: epoch, Commit: true}
		require.Zero(t, ask(t, end).(*kmsg.EndTxnResponse).ErrorCode)
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			require.Equal(t, int64(version), ask(t, fetch(7, own, orders)(g.ids)).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset)
		}, time.Minute, 10*time.Millisecond)
	}
}
