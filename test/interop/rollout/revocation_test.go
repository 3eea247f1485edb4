package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows a rollback meets a member that does not give up its partitions, or a transaction that does not end.

const returnBegins = `"phase": "returning"`

func TestOddMembersInAReturn(t *testing.T) {
	rows := []row{
		{story: "dead-in-return", app: plain(franz, consumer), play: deadInReturn, args: []string{"--group.consumer.session.timeout.ms=60000"}},
		{story: "successor-in-transaction", app: plain(franz, eager), play: successorInTransaction},
	}
	for _, library := range libraries {
		for _, protocol := range protocols {
			r := row{story: "slow-in-return", app: plain(library, protocol), play: slowInReturn}
			if library == java && protocol == cooperative {
				r.daemons = 3
			}
			rows = append(rows, r)
		}
	}
	runRows(t, oneBroker, rows)
}

// requireWorkInReturn starts a pod at Kafka. Once the return has taken the partitions of the healthy pods, each must handle more records
// on the daemon.
func (d *deployment) requireWorkInReturn() {
	const records = 30
	healthy := slices.Clone(d.pods.Running)
	d.pods.Start(kafka)
	d.await("the healthy pods have revoked", func(a *lab.Attempt) {
		require.Positive(a, d.logged(returnBegins))
		for _, t := range d.held() {
			require.NotContains(a, healthy, t.pod)
		}
	})
	revoked, before := time.Now(), map[*pods.Pod]int64{}
	for _, p := range healthy {
		before[p] = p.Work()
	}
	d.await("the healthy pods go on", func(a *lab.Attempt) {
		for _, p := range healthy {
			require.GreaterOrEqual(a, p.Work()-before[p], int64(records), "records of %s", p.Name)
		}
	})
	d.figures = append(d.figures, fmt.Sprintf("%d more records took %v", records, time.Since(revoked).Round(time.Second)))
	_, guards := d.membersOnKafka(d.T)
	require.Equal(d.T, 1, guards, "the healthy pods went on only after the return")
	d.awaitDescription("gives up its partitions first")
}

// slowInReturn has a member whose record lasts until the pods have worked on.
func slowInReturn(d *deployment) {
	busy, finish := context.WithCancel(d.T.Context())
	defer finish()
	isBusy := func() bool { return busy.Err() == nil && d.logged(returnBegins) > 0 }
	if d.app.protocol == consumer {
		d.beginWithSlowConsumer(isBusy)
	} else {
		d.beginWithOddMember(kgo.OnPartitionsRevoked(func(context.Context, *kgo.Client, map[string][]int32) {
			if isBusy() {
				<-busy.Done()
			}
		}))
	}
	d.roll(daemon)
	d.awaitTakeover()
	d.requireWorkInReturn()
	finish()
	d.awaitHome(kafka)
	d.awaitWork()
}

func deadInReturn(d *deployment) {
	d.begin(kafka)
	d.rollToDaemon()
	d.kill(d.pods.Running[0])
	d.requireWorkInReturn()
	d.awaitHome(kafka)
	d.awaitWork()
}

// successorInTransaction has two static members with open transactions. One stops, and its successor starts at Kafka.
func successorInTransaction(d *deployment) {
	d.CreateTopic(d.oddTopic(), testbed.Topic{})
	d.begin(kafka)
	d.rollToDaemon()
	dead, alive := d.addOddMember(kgo.InstanceID("dead")), d.addOddMember(kgo.InstanceID("alive"))
	d.awaitWork()
	d.stageAs(dead, "dead")
	commit := d.stageAs(alive, "alive")
	dead.Close()
	testbed.NewClient(d.T, d.Kafka.Bootstrap(), kgo.ConsumerGroup(d.group), kgo.ConsumeTopics(d.oddTopic()), kgo.InstanceID("dead"), kgo.DisableAutoCommit(),
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer()))
	d.await("the transaction of the predecessor is aborted", func(a *lab.Attempt) {
		described, err := d.Admin().DescribeTransactions(d.T.Context(), d.group+"-dead")
		require.NoError(a, err)
		require.Equal(a, "CompleteAbort", described[d.group+"-dead"].State)
	})
	d.awaitDescription("forceTerminateTransaction --transactionalId " + d.group + "-alive")
	require.NoError(d.T, commit(), "the producer that runs")
	d.awaitHome(kafka)
	d.awaitWork()
}

// stageAs stages an offset of a static member in a transaction that outlasts the row.
func (d *deployment) stageAs(member *kgo.Client, instance string) (commit func() error) {
	ctx, name := d.T.Context(), d.group+"-"+instance
	producer := testbed.NewClient(d.T, d.Daemons.Bootstrap(), kgo.MaxVersions(kversion.V3_0_0()))
	var id *kmsg.InitProducerIDResponse
	d.await(name+" has staged an offset", func(a *lab.Attempt) {
		var err error
		id, err = (&kmsg.InitProducerIDRequest{TransactionalID: &name, TransactionTimeoutMillis: 900_000, ProducerID: -1, ProducerEpoch: -1}).RequestWith(ctx, producer)
		require.NoError(a, err)
		added, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: name, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, Group: d.group}).RequestWith(ctx, producer)
		require.NoError(a, err)
		stage := kmsg.TxnOffsetCommitRequest{
			TransactionalID: name, Group: d.group, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, InstanceID: &instance,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: d.oddTopic(), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}}},
		}
		stage.MemberID, stage.Generation = member.GroupMetadata()
		staged, err := stage.RequestWith(ctx, producer)
		require.NoError(a, err)
		require.NoError(a, kerr.ErrorForCode(cmp.Or(id.ErrorCode, added.ErrorCode, staged.Topics[0].Partitions[0].ErrorCode)))
	})
	return func() error {
		ended, err := (&kmsg.EndTxnRequest{TransactionalID: name, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, Commit: true}).RequestWith(ctx, producer)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(ended.ErrorCode)
	}
}
