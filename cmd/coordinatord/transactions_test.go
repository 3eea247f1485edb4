package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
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
	resp, err := req.RequestWith(testContext(t), p.client)
	require.NoError(t, err)
	require.Zero(t, resp.ErrorCode)
	p.pid, p.epoch = resp.ProducerID, resp.ProducerEpoch
	return p
}

func (p *txnProducer) commit(group, topic string, offset int64) error {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = p.id, p.pid, p.epoch, group
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	resp, err := req.RequestWith(testContext(p.t), p.client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (p *txnProducer) stage(group, topic string, offset int64) {
	p.t.Helper()
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.id, ProducerID: p.pid, ProducerEpoch: p.epoch, Group: group}
	resp, err := add.RequestWith(testContext(p.t), p.client)
	require.NoError(p.t, err)
	require.Zero(p.t, resp.ErrorCode)
	require.Eventually(p.t, func() bool {
		err = p.commit(group, topic, offset)
		return !kerr.IsRetriable(err)
	}, patience, time.Millisecond)
	require.NoError(p.t, err)
}

func (p *txnProducer) end(commit bool) {
	p.t.Helper()
	require.NoError(p.t, p.endAt(p.client, commit))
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
func awaitStable(t *testing.T, d *daemonProcess, group, topic string, want int64) {
	t.Helper()
	client := kafkaClient(t, d.bootstrap, kgo.MaxVersions(upTo(kmsg.OffsetFetch, 7)))
	defer client.Close()
	req := &kmsg.OffsetFetchRequest{Group: group, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		resp, err := req.RequestWith(testContext(t), client.SeedBrokers()[0])
		require.NoError(c, err)
		require.Zero(c, resp.ErrorCode)
		got := resp.Topics[0].Partitions[0]
		if got.ErrorCode != 0 {
			got.Offset = -int64(got.ErrorCode)
		}
		require.Equal(c, want, got.Offset)
	}, patience, 5*time.Millisecond)
}

func upTo(key kmsg.Key, version int16) *kversion.Versions {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(key), version)
	return versions
}

// awaitTxnCommit waits until a daemon offers TxnOffsetCommit up to a version; -1: not at all.
func awaitTxnCommit(t *testing.T, d *daemonProcess, want int16) {
	t.Helper()
	client := kafkaClient(t, d.bootstrap, kgo.MaxVersions(upTo(kmsg.ApiVersions, 2)))
	defer client.Close()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(testContext(t), client.SeedBrokers()[0])
		require.NoError(c, err)
		got, _ := kversion.FromApiVersionsResponse(resp).LookupMaxKeyVersion(int16(kmsg.TxnOffsetCommit))
		require.Equal(c, want, got)
	}, patience, 5*time.Millisecond)
}

func TestTransactionsInDev(t *testing.T) {
	t.Parallel()
	d := start(t, append([]string{"dev", "--data-dir", t.TempDir(), "--topics", "in:1"}, freePorts(t, 1).args()...)...)
	p := newTxnProducer(t, d.bootstrap, "app-1")
	require.ErrorIs(t, p.commit("g", "in", 1), kerr.TransactionAbortable, "no transaction is open")
	require.ErrorIs(t, p.commit("g", "missing", 1), kerr.UnknownTopicOrPartition, "topics are checked first")

	p.stage("g", "in", 10)
	p.stage("second", "in", 11)
	awaitStable(t, d, "g", "in", unstable)
	p.end(true)
	requireOffset(t, p.client, "g", 10)
	requireOffset(t, p.client, "second", 11)

	p.stage("g", "in", 20)
	p.end(false)
	requireOffset(t, p.client, "g", 10)

	p.stage("g", "in", 30)
	newTxnProducer(t, d.bootstrap, "app-1")
	awaitStable(t, d, "g", "in", 10)
	require.ErrorIs(t, p.commit("g", "in", 30), kerr.InvalidProducerEpoch, "another client has taken the transactional id")
	_, metrics := d.get("/metrics")
	require.Contains(t, metrics, `coordinatord_transaction_verdicts_total{verdict="unknown"} 0`)
}

// The API appears with the last daemon that serves it, a follower relays the commit, and the next leader asks for the outcome.
func TestR8TransactionsInACluster(t *testing.T) {
	t.Parallel()
	c := newTrio(t, 3)
	direct := kafkaClient(t, c.kafka.ListenAddrs()[0])
	require.NoError(t, fakekafka.WriteMarkers(c.kafka, direct))
	require.NoError(t, c.kafka.CreateTopic("in", 1, nil))
	c.args[2] = append(c.args[2], "--transaction-version", "0")
	c.start(1, 2, 3)
	awaitTxnCommit(t, c.daemons[0], -1)
	c.daemons[2].kill()
	c.args[2] = replaceFlag(c.args[2], "--transaction-version", "2")
	c.start(3)
	for _, d := range c.daemons {
		awaitTxnCommit(t, d, 4)
	}

	leader := c.leader(1, 2, 3)
	follower := c.daemons[leader%3]
	p := newTxnProducer(t, follower.bootstrap, "app-1")
	p.stage("g", "in", 10)
	awaitStable(t, follower, "g", "in", unstable)
	c.daemons[leader-1].kill()
	p.client = direct
	p.end(true)
	awaitStable(t, follower, "g", "in", 10)
}
