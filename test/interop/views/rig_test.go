package views

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{Properties: testbed.Properties(nil)})
}

// A rig is a test bed with a view of its topic.
type rig struct {
	*testbed.Bed
	view string
	size int // of the view, in partitions
	keys int // tried so far
}

// setup describes a rig; the zero value of each field but factor is a default.
type setup struct {
	factor, partitions int
	daemons            int
	daemonArgs         []string
	viewArgs           []string
	kafka              *realkafka.Cluster // instead of the shared one; the topic has a replica on each broker
	racks              []string           // one daemon in each
}

func startRig(t *testing.T, s setup) *rig {
	t.Helper()
	r := &rig{size: max(s.partitions, 1) * s.factor, Bed: testbed.Start(t, testbed.Options{
		Kafka: s.kafka, Topic: testbed.Topic{Partitions: int32(s.partitions)}, Daemons: s.daemons, Args: s.daemonArgs, Racks: s.racks,
		Producer: []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(700_000)},
	})}
	r.view = fmt.Sprintf("%s.x%d", r.Topic, s.factor)
	r.views(append([]string{"create", r.view, "--of", r.Topic, "--factor", strconv.Itoa(s.factor)}, s.viewArgs...)...)
	return r
}

// views runs a subcommand of `coordinatord views`.
func (r *rig) views(args ...string) {
	r.T.Helper()
	r.Command(r.T, append([]string{"views"}, args...)...)
}

// partitionOf returns the partition that a key would have in a real topic of the view's size.
func (r *rig) partitionOf(key []byte) int {
	return kgo.StickyKeyPartitioner(nil).ForTopic(r.view).Partition(&kgo.Record{Key: key}, r.size)
}

// write produces n records to Kafka itself, for the given virtual partitions or for any. Each has a key of its own.
func (r *rig) write(n, valueBytes int, partitions ...int) (records []*kgo.Record) {
	r.T.Helper()
	for value := make([]byte, valueBytes); len(records) < n; r.keys++ {
		if key := fmt.Append(nil, "k", r.keys); partitions == nil || slices.Contains(partitions, r.partitionOf(key)) {
			records = append(records, &kgo.Record{Key: key, Value: value})
		}
	}
	return r.Produce(r.Direct, records)
}

// lag returns a group's lag as KEDA's Kafka scaler computes it with offsetResetPolicy earliest: a partition without an offset counts whole.
func (r *rig) lag(t require.TestingT, admin *kadm.Client, group string) (lag int64) {
	committed, err := admin.FetchOffsets(r.T.Context(), group)
	require.NoError(t, err)
	ends, err := admin.ListEndOffsets(r.T.Context(), r.view)
	require.NoError(t, err)
	require.NoError(t, ends.Error())
	require.Len(t, ends[r.view], r.size)
	for p, end := range ends[r.view] {
		lag += end.Offset - max(committed[r.view][p].At, 0)
	}
	return lag
}

func (r *rig) awaitNoLag(admin *kadm.Client, group string) {
	r.T.Helper()
	r.Await("the lag of "+group+" is 0", func(c *assert.CollectT) { require.Zero(c, r.lag(c, admin, group)) })
}

// passedGaps returns how often the daemons have let a reader go on at the log start without a proof that it has missed nothing.
func (r *rig) passedGaps() int64 {
	return r.Metric(`coordinatord_gaps_passed_total{records="lost"}`) + r.Metric(`coordinatord_gaps_passed_total{records="unknown"}`)
}
