package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
)

// requireOffset checks the stable offset of partition 0 of the topic "in" with a single request.
func requireOffset(t *testing.T, client *kgo.Client, group string, want int64) {
	t.Helper()
	req := &kmsg.OffsetFetchRequest{RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	resp, err := req.RequestWith(testContext(t), client.SeedBrokers()[0])
	require.NoError(t, err)
	require.Len(t, resp.Groups[0].Topics, 1, "%+v", resp)
	got := resp.Groups[0].Topics[0].Partitions[0]
	require.Zero(t, got.ErrorCode)
	require.Equal(t, want, got.Offset)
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
	c := newTrio(t, 3, "--relay-timeout", "1s")
	require.NoError(t, fakekafka.WriteMarkers(c.kafka, kafkaClient(t, c.kafka.ListenAddrs()[0])))
	require.NoError(t, c.kafka.CreateTopic("in", 1, nil))
	c.start(1, 2, 3)
	var gateways []*kgo.Broker
	for _, d := range c.daemons {
		awaitTxnCommit(t, d, 4)
		gateways = append(gateways, kafkaClient(t, d.bootstrap).SeedBrokers()[0])
	}
	survivor := c.leader(1, 2, 3) % 3 // a follower, counted from 0
	p := newTxnProducer(t, c.daemons[survivor].bootstrap, "app-1")
	end := func(at *kgo.Broker, commit bool) {
		t.Helper()
		var err error
		require.Eventually(t, func() bool { err = p.endAt(at, commit); return !kerr.IsRetriable(err) }, patience, time.Millisecond)
		require.NoError(t, err)
	}
	for i, gateway := range gateways {
		p.stage("g", "in", int64(10+i))
		end(gateway, true)
		requireOffset(t, p.client, "g", int64(10+i))
		p.stage("g", "in", 99)
		end(gateway, false)
		requireOffset(t, p.client, "g", int64(10+i))
	}

	p.stage("g", "in", 20)
	others := []int{(survivor+1)%3 + 1, (survivor+2)%3 + 1}
	for _, id := range others {
		c.daemons[id-1].kill()
	}
	alone := gateways[survivor]
	require.ErrorIs(t, p.endAt(alone, true), kerr.CoordinatorNotAvailable)
	c.daemons[survivor].logged("the leader has not replicated the outcome of a transaction")
	_, err := initProducerAt(t, alone, "app-1")
	require.ErrorIs(t, err, kerr.CoordinatorNotAvailable)

	plain, err := initProducerAt(t, alone, "no-offsets")
	require.NoError(t, err, "a producer with nothing staged needs no leader")
	add := &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: "no-offsets", ProducerID: plain.ProducerID, ProducerEpoch: plain.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "in", Partitions: []int32{0}}},
	}
	added, err := add.RequestWith(testContext(t), kafkaClient(t, c.daemons[survivor].bootstrap, kgo.MaxVersions(upTo(kmsg.AddPartitionsToTxn, 3))).SeedBrokers()[0])
	require.NoError(t, err)
	require.Zero(t, added.Topics[0].Partitions[0].ErrorCode)
	require.NoError(t, (&txnProducer{t: t, id: "no-offsets", pid: plain.ProducerID, epoch: plain.ProducerEpoch}).endAt(alone, true))

	c.start(others[0])
	end(alone, true)
	requireOffset(t, p.client, "g", 20)
}
