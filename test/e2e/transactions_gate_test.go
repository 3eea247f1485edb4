package e2e

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

// decide stages an offset of the topic "in" in each group, ends the transaction at a broker, and requires the stable offset want. The
// offset must be stable at once after EndTxn. A pause of the processes can delay that, so the transaction is repeated then.
func (p *txnProducer) decide(at kmsg.Requestor, commit bool, offset, want int64, groups ...string) {
	p.t.Helper()
	lab.Await(p.t, func(a *lab.Attempt) {
		for _, group := range groups {
			p.stage(group, "in", offset)
		}
		require.NoError(p.t, p.endAt(at, commit))
		for _, group := range groups {
			assert.True(a, requireOffset(p.t, p.client, group, want), "the first OffsetFetch after EndTxn found the offset unstable")
		}
	})
}

// requireOffset requires that the first stable offset of partition 0 of the topic "in" is want, and reports whether it was stable at once.
func requireOffset(t *testing.T, client *kgo.Client, group string, want int64) (atOnce bool) {
	t.Helper()
	req := &kmsg.OffsetFetchRequest{RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	tries := 0
	lab.Await(t, func(a *lab.Attempt) {
		tries++
		resp, err := req.RequestWith(testContext(t), seedOf(client))
		require.NoError(t, err)
		require.Len(t, resp.Groups[0].Topics, 1, "%+v", resp)
		got := resp.Groups[0].Topics[0].Partitions[0]
		require.NotEqual(a, kerr.UnstableOffsetCommit.Code, got.ErrorCode)
		require.Zero(t, got.ErrorCode)
		require.Equal(t, want, got.Offset)
	})
	return tries == 1
}

func initProducerAt(t *testing.T, to kmsg.Requestor, id string) (*kmsg.InitProducerIDResponse, error) {
	t.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 600_000
	resp, err := req.RequestWith(testContext(t), to)
	require.NoError(t, err)
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// The offsets are staged through one daemon, and EndTxn passes each of the three.
func TestGatesOfACluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1, "--relay-timeout", "1s")
	require.NoError(t, fakekafka.WriteMarkers(c.kafka, kafkaClient(t, c.kafka.ListenAddrs()[0])))
	require.NoError(t, c.kafka.CreateTopic("in", 1, nil))
	c.start(1, 2, 3)
	var gateways []seed
	for _, d := range c.nodes {
		awaitTxnCommit(t, d, 4)
		gateways = append(gateways, seed{kafkaClient(t, d.Bootstrap)})
	}
	survivor := c.node(others(c.leader(1, 2, 3))[0])
	p := newTxnProducer(t, survivor.Bootstrap, "app-1")
	for i, gateway := range gateways {
		p.decide(load.Retrying{To: gateway}, true, int64(10+i), int64(10+i), "g")
		p.decide(load.Retrying{To: gateway}, false, 99, int64(10+i), "g")
	}

	p.stage("g", "in", 20)
	for _, id := range others(survivor.ID) {
		c.node(id).Kill()
	}
	alone := gateways[survivor.ID-1]
	require.ErrorIs(t, p.endAt(alone, true), kerr.CoordinatorNotAvailable)
	survivor.logged("the leader has not replicated the outcome of a transaction")
	_, err := initProducerAt(t, alone, "app-1")
	require.ErrorIs(t, err, kerr.CoordinatorNotAvailable)

	plain, err := initProducerAt(t, load.Retrying{To: alone}, "no-offsets")
	require.NoError(t, err, "a producer with nothing staged needs no leader")
	add := &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: "no-offsets", ProducerID: plain.ProducerID, ProducerEpoch: plain.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "in", Partitions: []int32{0}}},
	}
	added, err := add.RequestWith(testContext(t), seedOf(kafkaClient(t, survivor.Bootstrap, kgo.MaxVersions(upTo(kmsg.AddPartitionsToTxn, 3)))))
	require.NoError(t, err)
	require.Zero(t, added.Topics[0].Partitions[0].ErrorCode)
	require.NoError(t, (&txnProducer{t: t, id: "no-offsets", pid: plain.ProducerID, epoch: plain.ProducerEpoch}).endAt(load.Retrying{To: alone}, true))

	c.start(others(survivor.ID)[0])
	require.NoError(t, p.endAt(load.Retrying{To: alone}, true))
	requireOffset(t, p.client, "g", 20)
}
