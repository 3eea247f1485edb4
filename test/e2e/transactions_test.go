package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

// txnProducer drives a transaction request by request. Its offsets are those of partition 0.
type txnProducer struct {
	t      *testing.T
	client *kgo.Client
	id     string
	pid    int64
	epoch  int16
}

func newTxnProducer(t *testing.T, bootstrap, id string) *txnProducer {
	t.Helper()
	p := &txnProducer{t: t, client: kafkaClient(t, bootstrap), id: id}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 600_000
	resp, err := req.RequestWith(testContext(t), load.Retrying{To: p.client})
	require.NoError(t, err)
	require.Zero(t, resp.ErrorCode)
	p.pid, p.epoch = resp.ProducerID, resp.ProducerEpoch
	return p
}

func (p *txnProducer) commit(group, topic string, offset int64) error {
	return p.commitAt(seedOf(p.client), group, topic, offset)
}

func (p *txnProducer) commitAt(to kmsg.Requestor, group, topic string, offset int64) error {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = p.id, p.pid, p.epoch, group
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	resp, err := req.RequestWith(testContext(p.t), to)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (p *txnProducer) stage(group, topic string, offset int64) {
	p.t.Helper()
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.id, ProducerID: p.pid, ProducerEpoch: p.epoch, Group: group}
	resp, err := add.RequestWith(testContext(p.t), load.Retrying{To: p.client})
	require.NoError(p.t, err)
	require.Zero(p.t, resp.ErrorCode)
	lab.Until(p.t, func() bool {
		err = p.commit(group, topic, offset)
		return !kerr.IsRetriable(err)
	})
	require.NoError(p.t, err)
}

func (p *txnProducer) end(commit bool) {
	p.t.Helper()
	require.NoError(p.t, p.endAt(load.Retrying{To: p.client}, commit))
}

func (p *txnProducer) endAt(to kmsg.Requestor, commit bool) error {
	req := &kmsg.EndTxnRequest{TransactionalID: p.id, ProducerID: p.pid, ProducerEpoch: p.epoch, Commit: commit}
	resp, err := req.RequestWith(testContext(p.t), to)
	if err != nil {
		return err
	}
	if resp.ErrorCode == 0 && resp.Version >= 5 {
		p.epoch = resp.ProducerEpoch
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// unstable stands for UNSTABLE_OFFSET_COMMIT where an offset is expected.
const unstable = -88

// awaitStable waits until an OffsetFetch with require_stable gives an offset for partition 0.
func awaitStable(t *testing.T, d *node, group, topic string, want int64) {
	t.Helper()
	client := kafkaClient(t, d.Bootstrap, kgo.MaxVersions(upTo(kmsg.OffsetFetch, 7)))
	defer client.Close()
	req := &kmsg.OffsetFetchRequest{Group: group, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
	lab.Await(t, func(a *lab.Attempt) {
		resp, err := req.RequestWith(testContext(t), seed{client})
		require.NoError(a, err)
		require.Zero(a, resp.ErrorCode)
		got := resp.Topics[0].Partitions[0]
		if got.ErrorCode != 0 {
			got.Offset = -int64(got.ErrorCode)
		}
		require.Equal(a, want, got.Offset)
	})
}

func upTo(key kmsg.Key, version int16) *kversion.Versions {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(key), version)
	return versions
}

// awaitTxnCommit waits until a daemon offers TxnOffsetCommit up to a version; -1: not at all.
func awaitTxnCommit(t *testing.T, d *node, want int16) {
	t.Helper()
	client := kafkaClient(t, d.Bootstrap, kgo.MaxVersions(upTo(kmsg.ApiVersions, 2)))
	defer client.Close()
	lab.Await(t, func(a *lab.Attempt) {
		resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(testContext(t), client.SeedBrokers()[0])
		require.NoError(a, err)
		got, _ := kversion.FromApiVersionsResponse(resp).LookupMaxKeyVersion(int16(kmsg.TxnOffsetCommit))
		require.Equal(a, want, got)
	})
}

func TestTransactionsInDev(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "in:1")
	p := newTxnProducer(t, d.Bootstrap, "app-1")
	require.ErrorIs(t, p.commit("g", "in", 1), kerr.TransactionAbortable, "no transaction is open")
	require.ErrorIs(t, p.commit("g", "missing", 1), kerr.UnknownTopicOrPartition, "topics are checked first")

	p.stage("g", "in", 9)
	p.stage("second", "in", 8)
	awaitStable(t, d, "g", "in", unstable)
	p.end(true)
	requireOffset(t, p.client, "g", 9)
	requireOffset(t, p.client, "second", 8)

	p.decide(load.Retrying{To: p.client}, true, 10, 10, "g", "second")
	p.decide(load.Retrying{To: p.client}, false, 20, 10, "g")

	p.stage("g", "in", 30)
	newTxnProducer(t, d.Bootstrap, "app-1")
	awaitStable(t, d, "g", "in", 10)
	require.ErrorIs(t, p.commit("g", "in", 30), kerr.InvalidProducerEpoch, "another client has taken the transactional id")
	_, metrics := d.get("/metrics")
	require.Contains(t, metrics, `coordinatord_transaction_verdicts_total{verdict="unknown"} 0`)
}

// The API appears with the last daemon that serves it, a follower relays the commit, and the next leader asks for the outcome.
func TestTransactionsInACluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	direct := kafkaClient(t, c.kafka.ListenAddrs()[0])
	require.NoError(t, fakekafka.WriteMarkers(c.kafka, direct))
	require.NoError(t, c.kafka.CreateTopic("in", 1, nil))
	c.node(3).Args = append(c.node(3).Args, "--transaction-version", "0")
	c.start(1, 2, 3)
	awaitTxnCommit(t, c.node(1), -1)
	c.node(3).Kill()
	c.node(3).Args = lab.WithFlags(c.node(3).Args, "--transaction-version", "2")
	c.start(3)
	for _, d := range c.nodes {
		awaitTxnCommit(t, d, 4)
	}

	leader := c.leader(1, 2, 3)
	follower := c.node(leader%3 + 1)
	p := newTxnProducer(t, follower.Bootstrap, "app-1")
	p.stage("g", "in", 10)
	awaitStable(t, follower, "g", "in", unstable)
	c.node(leader).Kill()
	p.client = direct
	p.end(true)
	awaitStable(t, follower, "g", "in", 10)
}
