package lanelogs

import (
	"context"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// After a rebalance sarama fetches the offset of each lane in turn, and reads none before it has all.
func TestOffsetFetchesOfLanesShareAWaitForASlowBroker(t *testing.T) {
	proxy := testbed.StartProxy(t)
	options := kafkaOptions(1)
	options.Listeners = []realkafka.Listener{proxy.Listener}
	r := startRig(t, testbed.Options{Kafka: testbed.StartKafka(t, options), Via: proxy.Listener.Advertised})
	r.split(2, []driver{{client: "sarama"}})
	client := r.readerAt(r.Daemons.Bootstrap()).client
	fetchInTurn := func(number int32) time.Duration {
		began := time.Now()
		for range 14 {
			req := kmsg.OffsetFetchRequest{
				Group: r.groups[0].name, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: r.Topic, Partitions: []int32{number}}},
			}
			resp, err := req.RequestWith(t.Context(), client)
			require.NoError(t, err)
			require.Zero(t, resp.ErrorCode)
			require.Positive(t, resp.Topics[0].Partitions[0].Offset)
		}
		return time.Since(began)
	}
	fetchInTurn(0) // the client finds its coordinator
	proxy.SetDelay(1200 * time.Millisecond)
	defer proxy.SetDelay(0)
	ofLanes := fetchInTurn(firstLane)
	ofPartitions := fetchInTurn(0)
	t.Logf("lanes: %v, real partitions: %v", ofLanes, ofPartitions)
	require.Less(t, ofLanes, ofPartitions/2)
}

// The broker answers all other requests at once, as with a saturated disk.
func TestLanesAndViewsProgressWhileFetchesAreSlow(t *testing.T) {
	proxy := testbed.StartProxy(t)
	options := kafkaOptions(1)
	options.Listeners = []realkafka.Listener{proxy.Listener}
	r := startRig(t, testbed.Options{Kafka: testbed.StartKafka(t, options), Via: proxy.Listener.Advertised})
	r.split(2, []driver{{client: "kcat"}})
	view := r.Topic + ".view"
	r.Command(t, "views", "create", view, "--of", r.Topic, "--factor", "2")
	r.AwaitPartitions(r.DaemonAdmin(), view, 2)
	proxy.SetFetchDelay(20 * time.Second)
	defer proxy.SetFetchDelay(0)
	time.Sleep(time.Second) // the polls in flight end
	began := time.Now()
	records := r.write("slow", 100, 10)

	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	reader := testbed.NewClient(t, r.Daemons.Bootstrap(), kgo.ConsumeTopics(view))
	for missing := identify(records); len(missing) > 0; {
		fetches := reader.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "the view lacks %d records", len(missing))
		fetches.EachRecord(func(got *kgo.Record) { delete(missing, record{string(got.Key), got.Offset}) })
	}
	t.Log("the view took", time.Since(began))
	r.expect(records)
	t.Log("the lanes took at most", time.Since(began))
	r.requireLanes()
}
