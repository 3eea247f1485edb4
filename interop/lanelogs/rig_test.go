package lanelogs

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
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
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	patience = 2 * time.Minute // for any one event, on a busy machine
	interval = 200 * time.Millisecond

	firstLane = 100
	// spread is a number of keys that gives each lane of a small group a record.
	spread = 64
)

var (
	binary  = flag.String("daemon", "", "the daemon to test, as an absolute path; built from the source by default")
	clients = flag.String("clients", "", "a regular expression: only these clients get a group, which spares a small machine")

	sharedKafka func() (*realkafka.Cluster, error) // one broker, started by the first test that needs it
	topics      atomic.Int32                       // created so far
)

func TestMain(m *testing.M) {
	flag.Parse()
	if err := run(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(m *testing.M) error {
	dir, err := os.MkdirTemp("", "interop-lane-logs-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if *binary == "" {
		if *binary, err = lab.Build(context.Background(), dir); err != nil {
			return err
		}
	}
	var started *realkafka.Cluster
	sharedKafka = sync.OnceValues(func() (_ *realkafka.Cluster, err error) {
		started, err = startKafka(context.Background(), 1)
		return started, err
	})
	if m.Run(); started != nil {
		return started.Close()
	}
	return nil
}

func startKafka(ctx context.Context, brokers int) (*realkafka.Cluster, error) {
	return realkafka.Start(ctx, realkafka.Options{Brokers: brokers, Heap: "512m", Properties: map[string]string{
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",
		"auto.create.topics.enable":            "false",
		"auto.leader.rebalance.enable":         "false",
		"min.insync.replicas":                  "1",
		"log.cleaner.backoff.ms":               "500",
		"log.cleaner.dedupe.buffer.size":       "4194304",
		"log.index.size.max.bytes":             "65536",
	}})
}

// A rig is a topic of one partition, daemons of its own, and groups with lanes.
type rig struct {
	t       *testing.T
	kafka   *realkafka.Cluster
	daemons *lab.Cluster
	direct  *kgo.Client // of Kafka itself
	admin   *kadm.Client
	topic   string
	groups  []*group
	end     int64 // behind the last record that was written
}

// setup describes a rig; the zero value is valid.
type setup struct {
	kafka    *realkafka.Cluster // instead of the shared one
	cluster  bool               // three daemons
	replicas []int32            // default: broker 1
	configs  map[string]string
}

func startRig(t *testing.T, s setup) *rig {
	t.Helper()
	r := &rig{t: t, kafka: s.kafka, topic: fmt.Sprint("t", topics.Add(1))}
	if r.kafka == nil {
		var err error
		r.kafka, err = sharedKafka()
		require.NoError(t, err)
	}
	r.direct = r.producer(kgo.DisableIdempotentWrite())
	r.admin = kadm.NewClient(r.direct)
	r.admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	r.createTopic(s)
	o := lab.Options{Mode: lab.Single, Bin: *binary, Kafka: r.kafka.Bootstrap(), FirstBroker: 1, Args: []string{lab.NoInitialDelay}}
	if s.cluster {
		o.Mode = lab.Replicated
	}
	r.daemons = lab.StartForTest(t, o)
	return r
}

func (r *rig) producer(options ...kgo.Opt) *kgo.Client {
	r.t.Helper()
	return newClient(r.t, r.kafka.Broker(1).Addr,
		append(options, kgo.DefaultProduceTopic(r.topic), kgo.UnknownTopicRetries(-1), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.GzipCompression()))...) // kafkajs has no other codec
}

func newClient(t *testing.T, bootstrap string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.MetadataMinAge(interval))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

func (r *rig) createTopic(s setup) {
	r.t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: r.topic, NumPartitions: -1, ReplicationFactor: -1}
	if s.replicas == nil {
		s.replicas = []int32{1}
	}
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: s.replicas}}
	for name, value := range s.configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := kmsg.CreateTopicsRequest{TimeoutMillis: int32(patience.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	resp, err := req.RequestWith(r.t.Context(), r.direct)
	require.NoError(r.t, err)
	require.NoError(r.t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	r.awaitPartitions(1)
}

func (r *rig) awaitPartitions(n int) {
	r.t.Helper()
	r.await("the partitions have leaders", func(c *assert.CollectT) {
		ends, err := r.admin.ListEndOffsets(r.t.Context(), r.topic)
		require.NoError(c, err)
		require.NoError(c, ends.Error())
		require.Len(c, ends[r.topic], n)
	})
}

func (r *rig) await(event string, condition func(*assert.CollectT)) {
	r.t.Helper()
	require.EventuallyWithT(r.t, condition, patience, interval, event)
}

// lanes runs a subcommand of `coordinatord lanes`. The daemons of a new cluster may not have announced the feature yet.
func (r *rig) lanes(args ...string) {
	r.t.Helper()
	r.await("lanes "+args[0], func(c *assert.CollectT) {
		out, err := exec.CommandContext(r.t.Context(), *binary, slices.Concat([]string{"lanes"}, args, []string{"--bootstrap", r.daemons.Bootstrap()})...).CombinedOutput()
		require.NoError(c, err, "%s", out)
	})
}

// recordsOf returns records for a partition: so many rounds over so many keys, which begin with a prefix.
func recordsOf(partition int32, prefix string, keys, rounds int) (records []*kgo.Record) {
	for i := range keys * rounds {
		records = append(records, &kgo.Record{Partition: partition, Key: fmt.Appendf(nil, "%s%d-%d", prefix, partition, i%keys), Value: []byte("v")})
	}
	return records
}

// write produces records to partition 0 at Kafka itself; see recordsOf.
func (r *rig) write(prefix string, keys, rounds int) []*kgo.Record {
	r.t.Helper()
	return r.produce(r.direct, recordsOf(0, prefix, keys, rounds))
}

func (r *rig) produce(client *kgo.Client, records []*kgo.Record) []*kgo.Record {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	require.NoError(r.t, client.ProduceSync(ctx, records...).FirstErr())
	r.end = records[len(records)-1].Offset + 1
	return records
}

// awaitLowWatermark waits until tools see no lag in partition 0.
func (r *rig) awaitLowWatermark() {
	r.t.Helper()
	admin := kadm.NewClient(newClient(r.t, r.daemons.Bootstrap()))
	r.await("the committed offset is the log end", func(c *assert.CollectT) {
		for _, g := range r.groups {
			committed, err := admin.FetchOffsets(r.t.Context(), g.name)
			require.NoError(c, err)
			assert.Equal(c, r.end, committed[r.topic][0].At, g.name)
		}
	})
}
