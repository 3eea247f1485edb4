package lanelogs

import (
	"flag"
	"fmt"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	firstLane = 100
	// spread is a number of keys that gives each lane of a small group a record.
	spread = 64
)

var clients = flag.String("clients", "", "a regular expression: only these clients get a group, which spares a small machine")

func TestMain(m *testing.M) { testbed.Main(m, kafkaOptions(1)) }

func kafkaOptions(brokers int) realkafka.Options {
	return realkafka.Options{Brokers: brokers, OneController: true, Heap: "512m", Properties: testbed.Properties(map[string]string{
		"auto.leader.rebalance.enable":   "false",
		"min.insync.replicas":            "1",
		"log.cleaner.backoff.ms":         "500",
		"log.cleaner.dedupe.buffer.size": "4194304",
		"log.index.size.max.bytes":       "65536",
	})}
}

// A rig is a test bed whose topic has one partition, and groups with lanes.
type rig struct {
	*testbed.Bed
	groups []*group
}

var producerOptions = []kgo.Opt{
	kgo.RecordPartitioner(kgo.ManualPartitioner()),
	kgo.ProducerBatchCompression(kgo.GzipCompression()), // kafkajs has no other codec
}

func startRig(t *testing.T, o testbed.Options) *rig {
	t.Helper()
	o.Producer = producerOptions
	return &rig{Bed: testbed.Start(t, o)}
}

func (r *rig) plainProducer() *kgo.Client {
	return r.Producer(append(producerOptions, kgo.DisableIdempotentWrite())...)
}

func (r *rig) transactionalProducer() *kgo.Client {
	return r.Producer(append(producerOptions, kgo.TransactionalID(r.Topic), kgo.TransactionTimeout(5*testbed.Patience))...)
}

// lanes runs a subcommand of `coordinatord lanes`. The daemons of a new cluster may not have announced the feature yet.
func (r *rig) lanes(args ...string) {
	r.T.Helper()
	r.Await("lanes "+args[0], func(c *assert.CollectT) {
		r.Command(c, append([]string{"lanes"}, args...)...)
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
	r.T.Helper()
	return r.Produce(r.Direct, recordsOf(0, prefix, keys, rounds))
}

// awaitLowWatermark waits until tools see no lag in partition 0.
func (r *rig) awaitLowWatermark() {
	r.T.Helper()
	admin := r.DaemonAdmin()
	r.Await("the committed offset is the log end", func(c *assert.CollectT) {
		for _, g := range r.groups {
			committed, err := admin.FetchOffsets(r.T.Context(), g.name)
			require.NoError(c, err)
			assert.Equal(c, r.End, committed[r.Topic][0].At, g.name)
		}
	})
}

// The rows ask for the leader after they have restarted a broker, while the bed may still hold a connection to the killed process.
func TestBedFindsTheLeaderAtARestartedBroker(t *testing.T) {
	bed := testbed.New(t, testbed.Options{
		Kafka:    testbed.StartKafka(t, kafkaOptions(1)),
		Producer: []kgo.Opt{kgo.ConnIdleTimeout(testbed.Patience)}, // keeps that connection however long the restart takes
	})
	require.EqualValues(t, 1, bed.FirstPartition(t).Leader)
	broker := bed.Kafka.Broker(1)
	broker.Kill()
	require.NoError(t, broker.Start(t.Context()))
	require.Equal(t, []int32{1}, bed.FirstPartition(t).Replicas)
}
