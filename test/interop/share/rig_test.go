package share

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	topic    = "jobs"
	brokers  = 3
	batch    = 30
	patience = 3 * time.Minute // for any one event, on a busy machine
	interval = 100 * time.Millisecond
)

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{Brokers: brokers, Properties: map[string]string{
		"offsets.topic.num.partitions":                 strconv.Itoa(brokers),
		"share.coordinator.state.topic.num.partitions": strconv.Itoa(brokers),
		"group.share.min.heartbeat.interval.ms":        "500",
		"group.share.heartbeat.interval.ms":            "500",
		"group.share.record.lock.duration.ms":          "15000",
	}})
}

// A rig is a test bed of three daemons.
type rig struct {
	*testbed.Bed
	produced   []string // the values in topic
	partitions int32    // of topic
}

func startRig(t *testing.T) *rig {
	t.Helper()
	// Without transactions the daemons leave __consumer_offsets for the first share group to create.
	b := testbed.Start(t, testbed.Options{Name: topic, Topic: testbed.Topic{Partitions: brokers}, Daemons: 3, Args: []string{"--transaction-version=0"}})
	// The bed's own client relies on the first broker, which is killed here.
	b.Direct = testbed.NewClient(t, b.Kafka.Bootstrap(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	return &rig{Bed: b, partitions: brokers}
}

// client returns a client of the daemons, which fails the test if it dials a broker.
func (r *rig) client(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	return testbed.NewClient(t, r.Daemons.Bootstrap(), append(options, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		assert.NotContains(t, strings.Split(r.Kafka.Bootstrap(), ","), addr)
		return new(net.Dialer).DialContext(ctx, network, addr)
	}))...)
}

func (r *rig) produce(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var records []*kgo.Record
	for i := range int32(batch) {
		value := fmt.Sprint("job-", len(r.produced))
		records, r.produced = append(records, &kgo.Record{Topic: topic, Partition: i % r.partitions, Value: []byte(value)}), append(r.produced, value)
	}
	require.NoError(t, r.Direct.ProduceSync(ctx, records...).FirstErr())
}

// groupAt returns a group that a broker coordinates, and for which the daemons name another broker at first.
func (r *rig) groupAt(t *testing.T, prefix string, broker int32) string {
	t.Helper()
	kafka, daemons := kadm.NewClient(r.Direct), kadm.NewClient(r.client(t))
	for i := range 1000 {
		group := fmt.Sprint(prefix, "-", i)
		if kafka.FindGroupCoordinators(t.Context(), group)[group].NodeID == broker && daemons.FindGroupCoordinators(t.Context(), group)[group].NodeID != broker {
			return group
		}
	}
	require.FailNow(t, "the broker coordinates no group", broker)
	return ""
}

// fromStart lets a share group begin with the oldest record, and waits until all brokers know.
func (r *rig) fromStart(t *testing.T, group string) {
	t.Helper()
	const name, value = "share.auto.offset.reset", "earliest"
	altered, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: new(value)}},
	}}}).RequestWith(t.Context(), r.client(t))
	require.NoError(t, err)
	require.Zero(t, altered.Resources[0].ErrorCode)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		for _, b := range r.Kafka.Brokers() {
			described, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, ConfigNames: []string{name},
			}}}).RequestWith(t.Context(), r.Direct.Broker(b.ID))
			require.NoError(c, err)
			require.Equal(c, new(value), described.Resources[0].Configs[0].Value)
		}
	}, patience, interval)
}

// tool runs one of Kafka's tools through the daemons, and returns all its output. Several tools exit with 0 after an error.
func (r *rig) tool(t *testing.T, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd, err := realkafka.ToolCommand(ctx, name, append(args, "--bootstrap-server", r.Daemons.Bootstrap())...)
	require.NoError(t, err)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// A consumer collects the values that the one member of a share group has read, and its log.
type consumer struct {
	*testbed.Output
	group string
}

func (c *consumer) missing(values []string) []string {
	read := strings.Fields(c.String())
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return slices.Contains(read, v) })
}

func (r *rig) startFranz(t *testing.T, group string) *consumer {
	t.Helper()
	r.fromStart(t, group)
	c, client := &consumer{new(testbed.Output), group}, r.client(t, kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(500*time.Millisecond))
	var polling sync.WaitGroup
	t.Cleanup(polling.Wait)
	polling.Go(func() {
		for t.Context().Err() == nil {
			client.PollFetches(t.Context()).EachRecord(func(record *kgo.Record) {
				_, _ = fmt.Fprintf(c, "%s\n", record.Value)
				record.Ack(kgo.AckAccept)
			})
		}
	})
	return c
}

func (r *rig) startJava(t *testing.T, topic, group string) *consumer {
	t.Helper()
	r.fromStart(t, group)
	cmd, err := realkafka.ToolCommand(t.Context(), "kafka-console-share-consumer", "--bootstrap-server", r.Daemons.Bootstrap(), "--topic", topic, "--group", group)
	require.NoError(t, err)
	return &consumer{&testbed.StartProcess(t, group, cmd).Stderr, group}
}

// deliver produces a batch, and waits until each group has read all records and Kafka has the acknowledgements.
func (r *rig) deliver(t *testing.T, consumers ...*consumer) {
	t.Helper()
	r.produce(t)
	for _, member := range consumers {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			require.Empty(c, member.missing(r.produced))
			resp, err := (&kmsg.DescribeShareGroupOffsetsRequest{
				Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: member.group}},
			}).RequestWith(t.Context(), r.Direct)
			require.NoError(c, err)
			require.Len(c, resp.Groups[0].Topics, 1)
			for _, p := range resp.Groups[0].Topics[0].Partitions {
				require.Zero(c, p.Lag)
			}
		}, patience, interval, member.group)
	}
}
