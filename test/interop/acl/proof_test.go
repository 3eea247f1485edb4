package acl

import (
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The clients that are no members reach Kafka's group too. The daemon's user may read the topic orders, describe one group, and read another.
func TestCommitsOfUnprovedGroupsReachKafka(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a broker of its own")
	}
	cluster := testbed.StartWithACLs(t, kafkaOptions(false), gateway)
	testbed.Allow(t, cluster, gateway, kmsg.ACLOperationRead, topic, orders)
	testbed.Allow(t, cluster, gateway, kmsg.ACLOperationDescribe, group, "described")
	testbed.Allow(t, cluster, gateway, kmsg.ACLOperationRead, group, "hidden")
	b := testbed.Start(t, testbed.Options{Kafka: cluster, Name: orders, User: super, DaemonUser: gateway, Daemons: 3})
	b.CreateTopic(payments, testbed.Topic{})
	b.Produce(b.Direct, []*kgo.Record{{}})
	requireOnKafka := func(name, of string, want int64) {
		t.Helper()
		lab.Await(t, func(a *lab.Attempt) {
			fetched, err := b.Admin().FetchOffsets(t.Context(), name)
			require.NoError(a, err)
			o, _ := fetched.Lookup(of, 0)
			require.Equal(a, want, o.At, name)
		})
		out, err := b.Cmd("groups", "describe", name).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "on Kafka: the daemon's user lacks READ on the ")
	}

	for name, of := range map[string]string{"assigns": orders, "hidden": payments} {
		var offsets kadm.Offsets
		offsets.AddOffset(of, 0, 1, -1)
		require.NoError(t, b.DaemonAdmin().CommitAllOffsets(t.Context(), name, offsets))
		requireOnKafka(name, of, 1)
	}

	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(b.Daemons.Addrs()...), testbed.Login(super),
		kgo.ConsumerGroup("member"), kgo.ConsumeTopics(orders), kgo.TransactionalID("member"))
	require.NoError(t, err)
	defer session.Close()
	require.NoError(t, session.PollRecords(t.Context(), 1).Err())
	require.NoError(t, session.Begin())
	committed, err := session.End(t.Context(), kgo.TryCommit)
	require.NoError(t, err)
	require.True(t, committed)
	requireOnKafka("member", orders, 1)

	// Here the transactional commit is the first request of its group.
	for _, name := range []string{"denied", "described"} {
		producer := testbed.NewClient(t, b.Daemons.Bootstrap(), testbed.Login(super), kgo.TransactionalID(name), kgo.MaxVersions(kversion.V3_7_0()))
		id, epoch, err := producer.ProducerID(t.Context())
		require.NoError(t, err)
		added, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Group: name}).RequestWith(t.Context(), producer)
		require.NoError(t, err)
		require.NoError(t, kerr.ErrorForCode(added.ErrorCode))
		lab.Await(t, func(a *lab.Attempt) {
			staged, err := (&kmsg.TxnOffsetCommitRequest{
				TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Group: name, Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: orders, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}}}},
			}).RequestWith(t.Context(), producer)
			require.NoError(a, err)
			err = kerr.ErrorForCode(staged.Topics[0].Partitions[0].ErrorCode)
			require.True(t, err == nil || kerr.IsRetriable(err), "%v", err)
			require.NoError(a, err)
		})
		ended, err := (&kmsg.EndTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Commit: true}).RequestWith(t.Context(), producer)
		require.NoError(t, err)
		require.NoError(t, kerr.ErrorForCode(ended.ErrorCode))
		requireOnKafka(name, orders, 1)
	}
}
