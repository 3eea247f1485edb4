package e2e

import (
	"context"
	"fmt"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), lab.Timeout)
	t.Cleanup(cancel)
	return ctx
}

// kafkaClient returns a client that ends with the test, and does not leave its group then: the daemons may be gone.
func kafkaClient(t *testing.T, bootstrap string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(bootstrap), kgo.WithContext(t.Context()), kgo.RetryTimeout(lab.Timeout), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.FetchMaxWait(250 * time.Millisecond), // a stopping daemon waits for the fetches in flight
	}, opts...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// seed sends requests to a client's first seed, without a coordinator lookup. It reconnects: a daemon that has no leader closes the
// connections of group members.
type seed struct{ client *kgo.Client }

func (s seed) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return s.client.SeedBrokers()[0].RetriableRequest(ctx, req)
}

// seedOf is a seed that also repeats the requests that the coordinator could not serve.
func seedOf(client *kgo.Client) kmsg.Requestor { return load.Retrying{To: seed{client}} }

// dial returns a raw connection that ends with the test.
func dial(t *testing.T, addr string) *load.Conn {
	t.Helper()
	conn, err := load.Dial(addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	conn.Retry, conn.Patience = true, lab.Timeout
	return conn
}

// produce writes the values from..to-1, each with a key of its own, and waits for the acknowledgements. A batch has a few records.
func produce(t *testing.T, bootstrap, topic string, from, to int) {
	t.Helper()
	client := kafkaClient(t, bootstrap, kgo.AllowAutoTopicCreation())
	defer client.Close()
	var records []*kgo.Record
	for i := from; i < to; i++ {
		records = append(records, &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)})
	}
	for some := range slices.Chunk(records, 20) {
		require.NoError(t, client.ProduceSync(testContext(t), some...).FirstErr())
	}
}

// consumeGroup consumes n records as the only member of a group, commits them, and returns their values once the group is empty.
func consumeGroup(t *testing.T, bootstrap, group, topic string, n int) []string {
	t.Helper()
	client := kafkaClient(t, bootstrap, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer client.Close()
	var got []string
	ctx := testContext(t)
	for len(got) < n {
		fetches := client.PollRecords(ctx, n-len(got))
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		require.NoError(t, client.CommitRecords(ctx, fetches.Records()...))
	}
	client.LeaveGroup()
	lab.Await(t, func(a *lab.Attempt) {
		described, err := kadm.NewClient(client).DescribeGroups(ctx, group)
		require.NoError(a, err)
		require.Equal(a, "Empty", described[group].State)
	})
	return got
}

// runKafka runs a fake Kafka in this process, with one broker on the port, until it is closed or the test ends.
func runKafka(t *testing.T, port int, clusterID string, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	return runBrokers(t, []int{port}, clusterID, opts...)
}

// runBrokers is runKafka with a broker on each port, ids from 0.
func runBrokers(t *testing.T, ports []int, clusterID string, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	cluster, err := kfake.NewCluster(append(opts, kfake.Ports(ports...), kfake.ClusterID(clusterID), kfake.AllowAutoTopicCreation(),
		kfake.DefaultNumPartitions(3), kfake.ListenFn(func(_, addr string) (net.Listener, error) { return listen(t, addr), nil }))...)
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	return cluster
}

// listen waits until it can bind a reserved port. A process that another test is starting holds a copy of a closed listener until it
// has executed its program.
func listen(t *testing.T, addr string) (ln net.Listener) {
	t.Helper()
	lab.Await(t, func(a *lab.Attempt) {
		var err error
		ln, err = net.Listen("tcp", addr)
		require.NotErrorIs(a, err, syscall.EADDRINUSE)
		require.NoError(t, err)
	})
	return ln
}
