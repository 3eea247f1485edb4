package crash

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
	"github.com/coordinatord/coordinatord/test/lab"
)

const cutTimeout = time.Minute

func eventually(t *testing.T, what string, check func(c *assert.CollectT)) {
	t.Helper()
	require.EventuallyWithT(t, check, cutTimeout, 50*time.Millisecond, what)
}

func clientOf(t *testing.T, addr string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// readiness returns the body of /readyz.
func readiness(ctx context.Context, n *lab.Node) string {
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/readyz", http.NoBody)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

const ready = `"ready":true`

// awaitReady waits, because any pause of the processes can start an election, during which no daemon is ready.
func awaitReady(t *testing.T, n *lab.Node) {
	t.Helper()
	eventually(t, "the daemon is ready", func(ct *assert.CollectT) { require.Contains(ct, readiness(t.Context(), n), ready) })
}

// owner returns the node that has a port.
func owner(c *lab.Cluster, port int32) *lab.Node {
	for _, n := range c.Nodes {
		var first, last int32
		_, _ = fmt.Sscanf(n.Args[slices.Index(n.Args, "--broker-ports")+1], "%d-%d", &first, &last)
		if first <= port && port <= last {
			return n
		}
	}
	return nil
}

func metadata(t require.TestingT, at *kgo.Client) []kmsg.MetadataResponseBroker {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(at.Context(), at.SeedBrokers()[0])
	require.NoError(t, err)
	return resp.Brokers
}

func addressOf(b *kmsg.MetadataResponseBroker) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}

// startGated returns a cluster beside two brokers behind a gate, and the node that leads and is advertised for broker 0.
func startGated(t *testing.T) (*lab.Cluster, *gate, *lab.Node) {
	g := newGate()
	c := lab.StartForTest(t, lab.Options{
		StandIn: []kfake.Opt{kfake.NumBrokers(2), kfake.ListenFn(g.listen), kfake.SeedTopics(partitions, topic)},
		Args:    []string{"--advertise-return-delay=1s"},
	})
	t.Cleanup(func() { g.hold(0); g.hold(1) })
	victim, err := c.Advertised(t.Context(), 0)
	require.NoError(t, err)
	require.NoError(t, c.Transfer(t.Context(), victim))
	return c, g, victim
}

func requireReplaced(t *testing.T, c *lab.Cluster, victim *lab.Node, broker int32) {
	t.Helper()
	ctx := t.Context()
	eventually(t, "another daemon is advertised, and leads", func(t *assert.CollectT) {
		n, err := c.Advertised(ctx, broker)
		require.NoError(t, err)
		require.NotEqual(t, victim.ID, n.ID)
		leader, err := c.Leader(ctx)
		require.NoError(t, err)
		require.NotEqual(t, victim.ID, leader.ID)
	})
}

func TestDaemonCutOffFromKafkaGivesUpItsClients(t *testing.T) {
	t.Parallel()
	c, g, victim := startGated(t)
	brokers := metadata(t, clientOf(t, victim.Bootstrap))
	i := slices.IndexFunc(brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == 0 })
	conn, err := net.Dial("tcp", addressOf(&brokers[i]))
	require.NoError(t, err)
	defer conn.Close()

	g.hold(0, victim.Daemon().Pid())
	g.hold(1, victim.Daemon().Pid())
	_, err = conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.MetadataRequest{Version: 1}, 1))
	require.NoError(t, err)

	requireReplaced(t, c, victim, 0)
	require.NoError(t, conn.SetDeadline(time.Now().Add(cutTimeout)))
	_, err = conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, syscall.ECONNRESET, "a request that waits for the broker ends with its connection; franz-go would not retry after EOF")
	again, err := net.Dial("tcp", addressOf(&brokers[i]))
	require.NoError(t, err)
	defer again.Close()
	require.NoError(t, again.SetDeadline(time.Now().Add(cutTimeout)))
	_, err = again.Read(make([]byte, 1))
	require.ErrorIs(t, err, syscall.ECONNRESET, "Java comes back at once, and would stay")
	eventually(t, "it is not ready", func(ct *assert.CollectT) { require.Contains(ct, readiness(t.Context(), victim), "reaches no broker") })
	for _, b := range metadata(t, clientOf(t, victim.Bootstrap)) {
		require.NotEqual(t, victim.ID, owner(c, b.Port).ID, "it still tells clients where to go")
	}
	for _, n := range c.Others(victim) {
		awaitReady(t, n)
	}

	g.hold(0)
	g.hold(1)
	awaitReady(t, victim)
}

// beginTransactionAt opens a transaction whose coordinator is advertised at a node, and returns the request that aborts it.
func beginTransactionAt(t *testing.T, c *lab.Cluster, n *lab.Node, prefix string) (*kgo.Client, *kmsg.EndTxnRequest) {
	t.Helper()
	lookUp := clientOf(t, n.Bootstrap)
	var name string
	tries := 0
	eventually(t, "the node is the coordinator of a transactional id", func(ct *assert.CollectT) {
		tries++
		name = fmt.Sprint(prefix, tries)
		found, err := (&kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{name}}).RequestWith(t.Context(), lookUp)
		require.NoError(ct, err)
		require.Same(ct, n, owner(c, found.Coordinators[0].Port))
	})
	producer := clientOf(t, n.Bootstrap, kgo.TransactionalID(name), kgo.MaxVersions(kversion.V3_9_0()))
	id, epoch, err := producer.ProducerID(t.Context())
	require.NoError(t, err)
	_, err = producer.Request(t.Context(), &kmsg.AddOffsetsToTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch, Group: "output"})
	require.NoError(t, err)
	return producer, &kmsg.EndTxnRequest{TransactionalID: name, ProducerID: id, ProducerEpoch: epoch}
}

// franz-go keeps a coordinator whose connections close. Without a fetch or a record in flight, only an error code makes it look again.
func TestDaemonCutOffFromKafkaSendsTransactionsAway(t *testing.T) {
	t.Parallel()
	c, g, victim := startGated(t)
	ending, end := beginTransactionAt(t, c, victim, "ends-")
	restarting, open := beginTransactionAt(t, c, victim, "restarts-")
	restart := &kmsg.InitProducerIDRequest{TransactionalID: &open.TransactionalID, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}

	g.hold(0, victim.Daemon().Pid())
	g.hold(1, victim.Daemon().Pid())
	requireReplaced(t, c, victim, 0)
	requireReplaced(t, c, victim, 1)
	for producer, req := range map[*kgo.Client]kmsg.Request{ending: end, restarting: restart} {
		eventually(t, kmsg.NameForKey(req.Key())+" reaches another daemon", func(ct *assert.CollectT) {
			shard := producer.RequestSharded(t.Context(), req)[0]
			require.NoError(ct, shard.Err)
			require.NotEqual(ct, victim.ID, owner(c, shard.Meta.Port).ID)
		})
	}
}

func TestDaemonCutOffFromOneBrokerStaysReady(t *testing.T) {
	t.Parallel()
	c, g, victim := startGated(t)
	g.hold(0, victim.Daemon().Pid())
	requireReplaced(t, c, victim, 0)
	awaitReady(t, victim)
	cutOff, err := victim.Metric(t.Context(), "coordinatord_kafka_brokers_cut_off")
	require.NoError(t, err)
	require.Equal(t, 1, int(cutOff))

	// It takes the broker back when the cut moves to the other daemons.
	others := c.Others(victim)
	g.hold(0, others[0].Daemon().Pid(), others[1].Daemon().Pid())
	eventually(t, "it is advertised again", func(ct *assert.CollectT) {
		n, err := c.Advertised(t.Context(), 0)
		require.NoError(ct, err)
		require.Equal(ct, victim.ID, n.ID)
	})
}

func TestDaemonCutOffFromItsPeersNamesAnother(t *testing.T) {
	t.Parallel()
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, topic))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	require.NoError(t, fakekafka.WriteMarkers(kafka, clientOf(t, kafka.ListenAddrs()[0])))
	c := lab.StartForTest(t, lab.Options{Faults: []lab.Fault{lab.Cuttable}, Kafka: kafka.ListenAddrs()[0], Args: []string{"--relay-timeout=1s"}})
	victim, err := c.Advertised(t.Context(), 0)
	require.NoError(t, err)
	// Like librdkafka, this client asks only the daemon that it has. Its name keeps the spares from it.
	client := clientOf(t, victim.Bootstrap, kgo.SoftwareNameAndVersion("app", "1"))
	commit := func(t require.TestingT, offset int64) {
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, offset, -1)
		ctx, cancel := context.WithTimeout(client.Context(), 5*time.Second)
		defer cancel()
		require.NoError(t, kadm.NewClient(client).CommitAllOffsets(ctx, "billing", offsets))
	}
	lookUp := func(t require.TestingT, kind int8, key string) kmsg.FindCoordinatorResponseCoordinator {
		req := &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: []string{key}}
		resp, err := req.RequestWith(client.Context(), client.SeedBrokers()[0])
		require.NoError(t, err)
		require.NoError(t, kerr.ErrorForCode(resp.Coordinators[0].ErrorCode))
		return resp.Coordinators[0]
	}
	commit(t, 1)
	_, err = client.Request(t.Context(), &kmsg.ShareGroupHeartbeatRequest{GroupID: "queue", MemberID: "m", SubscribedTopicNames: []string{topic}})
	require.NoError(t, err)

	producer := clientOf(t, victim.Bootstrap, kgo.SoftwareNameAndVersion("app", "1"), kgo.TransactionalID("transform"), kgo.MaxVersions(kversion.V3_9_0()))
	id, epoch, err := producer.ProducerID(t.Context())
	require.NoError(t, err)
	_, err = producer.Request(t.Context(), &kmsg.AddOffsetsToTxnRequest{TransactionalID: "transform", ProducerID: id, ProducerEpoch: epoch, Group: "output"})
	require.NoError(t, err)
	staged, err := (&kmsg.TxnOffsetCommitRequest{
		TransactionalID: "transform", ProducerID: id, ProducerEpoch: epoch, Group: "output", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}}}},
	}).RequestWith(t.Context(), producer)
	require.NoError(t, err)
	require.Zero(t, staged.Topics[0].Partitions[0].ErrorCode)
	require.NoError(t, c.CatchUp(t.Context(), victim))

	heal := c.CutOff(victim)
	eventually(t, "it names another daemon, which Metadata lists", func(t *assert.CollectT) {
		named := lookUp(t, 0, "billing")
		require.NotEqual(t, victim.ID, owner(c, named.Port).ID)
		require.True(t, slices.ContainsFunc(metadata(t, client), func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == named.NodeID && b.Port == named.Port }))
	})
	eventually(t, "the client commits", func(t *assert.CollectT) { commit(t, 2) })
	eventually(t, "a transaction with offsets ends", func(t *assert.CollectT) {
		end := &kmsg.EndTxnRequest{TransactionalID: "transform", ProducerID: id, ProducerEpoch: epoch, Commit: true}
		resp, err := end.RequestWith(producer.Context(), producer)
		require.NoError(t, err)
		require.Zero(t, resp.ErrorCode)
	})
	require.Equal(t, victim.ID, owner(c, lookUp(t, 1, "payments").Port).ID, "a producer without offsets needs no leader")
	eventually(t, "nor does a share group", func(t *assert.CollectT) { require.Equal(t, victim.ID, owner(c, lookUp(t, 0, "queue").Port).ID) })

	heal()
	eventually(t, "it answers as the others do", func(t *assert.CollectT) {
		isolated, err := victim.Metric(client.Context(), "coordinatord_isolated")
		require.NoError(t, err)
		require.Zero(t, isolated)
	})
}
