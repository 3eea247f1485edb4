package crash

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/test/lab"
)

// A daemon that is cut off trusts its tables for a while. A topic that got lanes and grew over their numbers in that time would have a new
// partition served there to the member of a lane.
func TestNoLaneIsGrantedWhileADaemonThatIsCutOffTrustsItsTables(t *testing.T) {
	t.Parallel()
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, topic))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	c := lab.StartForTest(t, lab.Options{
		Faults: []lab.Fault{lab.Cuttable}, Kafka: kafka.ListenAddrs()[0],
		// The daemon notices the cut only after its heartbeat timeout, and a split takes less.
		Args: []string{"--raft-heartbeat-timeout=6s", lab.NoInitialDelay},
	})
	serving, err := c.Advertised(t.Context(), 0)
	require.NoError(t, err)
	require.NoError(t, c.Transfer(t.Context(), serving))
	direct := clientOf(t, kafka.ListenAddrs()[0])
	require.NoError(t, direct.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())
	lab.Await(t, func(a *lab.Attempt) { // --force spares the split its checks
		req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: laneconfig.Mode, Value: new("on")}, {Name: laneconfig.Force, Value: new("true")}},
		}}}
		resp, err := req.RequestWith(t.Context(), clientOf(t, serving.Bootstrap))
		require.NoError(a, err)
		require.NoError(a, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	})
	var granted atomic.Int32 // the number of a lane
	join := func() *kgo.Client {
		return clientOf(t, serving.Bootstrap, kgo.ClientID("member"), kgo.SoftwareNameAndVersion("apache-kafka-java", "4.4.0"),
			kgo.ConsumerGroup("g"), kgo.ConsumeTopics(topic), kgo.HeartbeatInterval(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond),
			kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
				for _, number := range assigned[topic] {
					granted.CompareAndSwap(0, number)
				}
			}))
	}
	first := join()
	require.NoError(t, first.CommitRecords(t.Context(), first.PollFetches(t.Context()).Records()...))
	silent := c.Others(serving)[0]
	require.NoError(t, c.CatchUp(t.Context(), silent))
	reader := clientOf(t, silent.Bootstrap, kgo.ClientID("member"), kgo.MaxVersions(kversion.V2_8_0()))

	defer c.CutOff(silent)()
	join()
	lab.Until(t, func() bool { return granted.Load() > 0 }, "a lane is granted")
	number := granted.Load()
	_, err = kadm.NewClient(direct).UpdatePartitions(t.Context(), int(number)+1, topic)
	require.NoError(t, err)
	writer := clientOf(t, kafka.ListenAddrs()[0], kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, writer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: number}).FirstErr())

	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.PartitionMaxBytes = number, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(t.Context(), reader.SeedBrokers()[0])
	require.NoError(t, err)
	require.Empty(t, resp.Topics[0].Partitions[0].RecordBatches, "records of the new partition")
}
