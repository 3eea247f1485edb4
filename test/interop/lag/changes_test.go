package lag

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// idle starts a group whose member reads a topic and never commits.
func (r *rig) idle(group, topic string) {
	testbed.NewClient(r.T, r.Daemons.Bootstrap(), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
}

// awaitPolled waits until autoscalers get a lag for each of the groups. Unlike a description, that looks no topic up.
func (r *rig) awaitPolled(records int64, groups ...string) (polled httpapi.GroupLag) {
	r.T.Helper()
	for _, group := range groups {
		r.Await("the lag of "+group, func(c *assert.CollectT) {
			polled = httpapi.GroupLag{}
			r.getJSON(c, httpapi.GroupPath(group)+"/lag", &polled)
			require.Equal(c, records, *polled.LagRecords)
		})
	}
	return polled
}

func TestLagOfEachKindOfBatch(t *testing.T) {
	r := startRig(t, testbed.Options{Topic: testbed.Topic{Configs: map[string]string{"message.timestamp.type": "LogAppendTime"}}})
	r.idle(r.GroupID("topic"), r.Topic)
	r.idle(r.GroupID("view"), r.view)
	began, written := time.Now(), int64(0)
	write := func(client *kgo.Client, n int, value []byte) {
		records := make([]*kgo.Record, n)
		for i := range records {
			if records[i] = (&kgo.Record{Value: value, Timestamp: time.Unix(1, 0)}); i%2 == 0 { // the others have a null key
				records[i].Key = fmt.Append(nil, i)
			}
		}
		r.Produce(client, records)
		written += int64(n)
		require.LessOrEqual(t, *r.awaitPolled(written, r.GroupID("topic"), r.GroupID("view")).LagSeconds, time.Since(began).Seconds()+0.002)
	}
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		write(r.Producer(kgo.ProducerBatchCompression(codec)), 1000, make([]byte, 500))
	}
	large := make([]byte, 900<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(large)
	write(r.Direct, 3, large)
}

func TestLagFollowsATopicThatGrowsAndIsRecreated(t *testing.T) {
	r := startRig(t, testbed.Options{Args: []string{"--kafka-refresh-interval=500ms"}})
	r.write(r.Direct, 100, cycle(100))
	r.idle(r.GroupID("topic"), r.Topic)
	r.idle(r.GroupID("view"), r.view)
	r.awaitPolled(100, r.GroupID("topic"), r.GroupID("view"))

	grown, err := r.Admin().UpdatePartitions(t.Context(), 3, r.Topic)
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	r.AwaitPartitions(r.Admin(), r.Topic, 3)
	r.write(r.Producer(kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), 900, cycle(900))
	r.awaitPolled(1000, r.GroupID("topic"), r.GroupID("view"))

	r.DeleteTopic(r.Topic)
	r.CreateTopic(r.Topic, testbed.Topic{})
	r.write(r.Producer(), 7, cycle(7))
	r.awaitPolled(7, r.GroupID("topic"))
	r.Await("the lag on the stopped view is unknown", func(c *assert.CollectT) {
		status, _, err := get(t.Context(), r.Daemons.Nodes[0], httpapi.GroupPath(r.GroupID("view"))+"/lag")
		require.NoError(c, err)
		require.Equal(c, http.StatusServiceUnavailable, status)
	})
}

// An autoscaler asks all the time. It may get an error, but no other number, and no 404.
func TestLagWhileAllDaemonsRestart(t *testing.T) {
	r := startRig(t, testbed.Options{Daemons: 3})
	r.write(r.Direct, 100, cycle(100))
	commit(t, r.DaemonAdmin(), r.GroupID("topic"), r.Topic, 0)
	var offsets kadm.Offsets
	for p := range int32(factor) {
		offsets.AddOffset(r.view, p, 0, -1)
	}
	require.NoError(t, r.DaemonAdmin().CommitAllOffsets(t.Context(), r.GroupID("view"), offsets))
	r.awaitPolled(100, r.GroupID("topic"), r.GroupID("view"))

	r.Daemons.Kill()
	started := make(chan error, 1)
	go func() { started <- r.Daemons.Start(t.Context()) }()
	r.Await("all daemons serve the lag", func(c *assert.CollectT) {
		for _, n := range r.Daemons.Nodes {
			for _, group := range []string{r.GroupID("topic"), r.GroupID("view")} {
				status, body, _ := get(t.Context(), n, httpapi.GroupPath(group)+"/lag")
				assert.NotEqual(t, http.StatusNotFound, status, "%s", body)
				var polled httpapi.GroupLag
				if assert.Equal(c, http.StatusOK, status) && assert.NoError(c, json.Unmarshal(body, &polled)) {
					assert.Equal(t, new(int64(100)), polled.LagRecords, "%s", body)
				}
			}
		}
	})
	require.NoError(t, <-started)
}
