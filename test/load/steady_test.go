package load

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestSteady: the group goes on over cuts, and notices when what was acknowledged is gone.
func TestSteady(t *testing.T) {
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "t"), kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	require.NoError(t, err)
	defer kafka.Close()
	g := &Steady{Group: "g", Topic: "t", Partitions: 3, Addrs: append([]string{"127.0.0.1:1"}, kafka.ListenAddrs()...), Session: 5 * time.Minute, Pace: time.Millisecond, Replace: 10}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- g.Run(ctx) }()
	for range 30 {
		select {
		case <-g.Again():
		case err := <-ended:
			t.Fatalf("%v %+v", err, g.Tally())
		}
	}
	require.GreaterOrEqual(t, g.Tally().Commits, 30)
	require.Positive(t, g.Tally().Cuts, "nobody is at the first address")

	kafka.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		topic := kmsg.NewOffsetFetchResponseTopic()
		topic.Topic = "t"
		for p := range int32(3) {
			rp := kmsg.NewOffsetFetchResponseTopicPartition()
			rp.Partition, rp.Offset = p, 1
			topic.Partitions = append(topic.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	// Last: the client fetches its offsets as soon as it is cut off.
	kafka.ControlKey(int16(kmsg.OffsetCommit), func(kmsg.Request) (kmsg.Response, error, bool) {
		return nil, errors.New("cut"), true
	})
	require.ErrorContains(t, <-ended, "a promise is broken")
}
