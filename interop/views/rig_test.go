package views

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	patience = 2 * time.Minute // for any one event, on a busy machine
	interval = 200 * time.Millisecond

	unverifiedGaps = "coordinatord_view_unverified_gaps_total"
)

var (
	binary = flag.String("daemon", "", "the daemon to test, as an absolute path; built from the source by default")

	kafka  *realkafka.Cluster // shared by all tests
	topics atomic.Int32       // created so far
)

func TestMain(m *testing.M) {
	flag.Parse()
	if err := run(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(m *testing.M) error {
	dir, err := os.MkdirTemp("", "interop-views-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var building sync.WaitGroup
	var buildErr error
	if *binary == "" {
		building.Go(func() { *binary, buildErr = lab.Build(context.Background(), dir) })
	}
	kafka, err = realkafka.Start(context.Background(), realkafka.Options{Properties: map[string]string{
		"offsets.topic.num.partitions": "1",
		"auto.create.topics.enable":    "false",
	}})
	if building.Wait(); err != nil {
		return err
	}
	defer kafka.Close()
	if buildErr == nil {
		m.Run()
	}
	return buildErr
}

// A rig is a topic of the shared Kafka, daemons of its own, and a view of the topic.
type rig struct {
	t           *testing.T
	daemons     *lab.Cluster
	direct      *kgo.Client // of Kafka itself
	topic, view string
	size        int   // of the view, in partitions
	end         int64 // of the topic's partition 0
	keys        int   // tried so far
}

// setup describes a rig; the zero value of each field but factor is a default.
type setup struct {
	factor, partitions int
	cluster            bool // three daemons
	daemonArgs         []string
	viewArgs           []string
	kafka              *realkafka.Cluster // instead of the shared one; the topic has a replica on each broker
	racks              []string           // one daemon in each
}

func startRig(t *testing.T, s setup) *rig {
	t.Helper()
	partitions, kafka := max(s.partitions, 1), cmp.Or(s.kafka, kafka)
	r := &rig{t: t, topic: fmt.Sprint("t", topics.Add(1)), size: partitions * s.factor}
	r.view = fmt.Sprintf("%s.x%d", r.topic, s.factor)
	r.direct = newClient(t, kafka.Bootstrap(), kgo.DefaultProduceTopic(r.topic), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(700_000), kgo.DisableIdempotentWrite())
	admin := kadm.NewClient(r.direct)
	admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	_, err := admin.CreateTopic(t.Context(), int32(partitions), int16(len(kafka.Brokers())), nil, r.topic)
	require.NoError(t, err)
	r.await("the topic has leaders", func(c *assert.CollectT) {
		ends, err := admin.ListEndOffsets(t.Context(), r.topic)
		require.NoError(c, err)
		require.NoError(c, ends.Error())
	})
	o := lab.Options{Mode: lab.Single, Bin: *binary, Kafka: kafka.Bootstrap(), FirstBroker: 1, Args: append(s.daemonArgs, lab.NoInitialDelay)}
	if s.cluster {
		o.Mode = lab.Replicated
	}
	if s.racks != nil {
		o.Mode, o.Nodes, o.Stopped = lab.Replicated, len(s.racks), true
	}
	r.daemons = lab.StartForTest(t, o)
	if s.racks != nil {
		for i, n := range r.daemons.Nodes {
			n.SetArgs(append(n.Args, "--rack", s.racks[i]))
		}
		require.NoError(t, r.daemons.Start(t.Context()))
	}
	if s.cluster {
		_, err = r.daemons.Advertised(t.Context(), 1)
		require.NoError(t, err)
	}
	r.views(append([]string{"create", r.view, "--of", r.topic, "--factor", strconv.Itoa(s.factor)}, s.viewArgs...)...)
	return r
}

func newClient(t *testing.T, bootstrap string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.MetadataMinAge(time.Second))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

func (r *rig) await(event string, condition func(*assert.CollectT)) {
	r.t.Helper()
	require.EventuallyWithT(r.t, condition, patience, interval, event)
}

// views runs a subcommand of `coordinatord views`.
func (r *rig) views(args ...string) {
	r.t.Helper()
	out, err := exec.CommandContext(r.t.Context(), *binary, slices.Concat([]string{"views"}, args, []string{"--bootstrap", r.daemons.Bootstrap()})...).CombinedOutput()
	require.NoError(r.t, err, "%s", out)
}

// partitionOf returns the partition that a key would have in a real topic of the view's size.
func (r *rig) partitionOf(key []byte) int {
	return kgo.StickyKeyPartitioner(nil).ForTopic(r.view).Partition(&kgo.Record{Key: key}, r.size)
}

// write produces n records to Kafka itself, for the given virtual partitions or for any. Each has a key of its own.
func (r *rig) write(n, valueBytes int, partitions ...int) (records []*kgo.Record) {
	r.t.Helper()
	for value := make([]byte, valueBytes); len(records) < n; r.keys++ {
		if key := fmt.Append(nil, "k", r.keys); partitions == nil || slices.Contains(partitions, r.partitionOf(key)) {
			records = append(records, &kgo.Record{Key: key, Value: value})
		}
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	require.NoError(r.t, r.direct.ProduceSync(ctx, records...).FirstErr())
	r.end = records[n-1].Offset + 1
	return records
}

// deleteRecords moves the log start, as retention does.
func (r *rig) deleteRecords(below int64) {
	r.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(r.topic, 0, below, -1)
	deleted, err := kadm.NewClient(r.direct).DeleteRecords(r.t.Context(), offsets)
	require.NoError(r.t, err)
	require.NoError(r.t, deleted.Error())
}

// metric returns the sum of a metric over the daemons that run.
func (r *rig) metric(name string) (sum int64) {
	r.t.Helper()
	for _, n := range r.daemons.Nodes {
		if n.Running() {
			value, err := n.Metric(r.t.Context(), name)
			require.NoError(r.t, err)
			sum += int64(value)
		}
	}
	return sum
}

func (r *rig) admin() *kadm.Client { return kadm.NewClient(newClient(r.t, r.daemons.Bootstrap())) }

// lag returns a group's lag as KEDA's Kafka scaler computes it with offsetResetPolicy earliest: a partition without an offset counts whole.
func (r *rig) lag(t require.TestingT, admin *kadm.Client, group string) (lag int64) {
	committed, err := admin.FetchOffsets(r.t.Context(), group)
	require.NoError(t, err)
	ends, err := admin.ListEndOffsets(r.t.Context(), r.view)
	require.NoError(t, err)
	require.NoError(t, ends.Error())
	require.Len(t, ends[r.view], r.size)
	for p, end := range ends[r.view] {
		lag += end.Offset - max(committed[r.view][p].At, 0)
	}
	return lag
}

func (r *rig) awaitNoLag(admin *kadm.Client, group string) {
	r.t.Helper()
	r.await("the lag of "+group+" is 0", func(c *assert.CollectT) { require.Zero(c, r.lag(c, admin, group)) })
}
