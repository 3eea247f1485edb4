package rollout

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// slowBrokerDelay is what a proxy adds to make its broker slow.
const slowBrokerDelay = 1200 * time.Millisecond

// startFedBehindProxy starts three daemons, which coordinate the groups daemon-*, and reach their broker through a proxy. The topic gets
// four records a second until the test ends.
func startFedBehindProxy(t *testing.T, topic testbed.Topic) (*testbed.Bed, *testbed.Proxy) {
	proxy := testbed.StartProxy(t)
	options := kafkaOptions(1)
	options.Listeners = []realkafka.Listener{proxy.Listener}
	b := testbed.Start(t, testbed.Options{
		Kafka: testbed.StartKafka(t, options), Via: proxy.Listener.Advertised, Daemons: 3, Topic: topic, Args: []string{"--coordinate-groups=daemon-.*"},
	})
	var feed sync.WaitGroup
	t.Cleanup(feed.Wait)
	feed.Go(func() { feedSlowly(t.Context(), b) })
	return b, proxy
}

func feedSlowly(ctx context.Context, b *testbed.Bed) {
	for i := 0; ctx.Err() == nil; i++ {
		b.Direct.Produce(ctx, &kgo.Record{Topic: b.Topic, Key: fmt.Append(nil, i)}, nil)
		lab.Pause(ctx, 250*time.Millisecond)
	}
}
