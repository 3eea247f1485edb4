package rollout

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/interop/member"
	"github.com/coordinatord/coordinatord/interop/testbed"
)

// Each late response to a lookup fails librdkafka's waiting commit, which starts the next lookup. The broker stays slow to the end.
func TestCommitsAfterAFailoverAtASlowBroker(t *testing.T) {
	const groupsOfAHome, further = 3, 3
	if !selected("slow-lookups", false) {
		return
	}
	client := installClient(t, librdkafka)
	proxy := testbed.StartProxy(t)
	options := kafkaOptions(1)
	options.Listeners = []realkafka.Listener{proxy.Listener}
	b := testbed.Start(t, testbed.Options{
		Kafka: testbed.StartKafka(t, options), Via: proxy.Listener.Advertised, Daemons: 3, Args: []string{"--coordinate-groups=daemon-.*"},
	})
	ctx, cancel := context.WithCancel(t.Context())
	var feed sync.WaitGroup
	defer feed.Wait()
	defer proxy.SetDelay(0)
	defer cancel()
	feed.Go(func() {
		for ; ctx.Err() == nil; lab.Pause(ctx, 250*time.Millisecond) {
			b.Direct.Produce(ctx, &kgo.Record{Topic: b.Topic}, nil)
		}
	})
	commits := map[string]*atomic.Int64{}
	for i := range 2 * groupsOfAHome {
		group, count := fmt.Sprint([]string{"kafka-", "daemon-"}[i%2], i), new(atomic.Int64)
		commits[group] = count
		cmd := client.Command(b.Daemons.Bootstrap(), b.Topic, group, member.DefaultID, "")
		// The handler is slower than the feed, so that a record is always waiting for its commit.
		cmd.Env = append(cmd.Env, "INTEROP_SETTINGS=max.poll.records=1,session.timeout.ms=45000", "INTEROP_HANDLER_MS=400")
		cmd.Stdout = testbed.Lines(func(text []byte) {
			if bytes.Contains(text, []byte(`"committed"`)) {
				count.Add(1)
			}
		})
		testbed.StartProcess(t, group, cmd)
	}
	awaitCommits := func() {
		for _, count := range commits {
			count.Store(0)
		}
		b.Await("all groups commit", func(c *assert.CollectT) {
			for group, count := range commits {
				assert.GreaterOrEqual(c, count.Load(), int64(further), group)
			}
		})
	}
	awaitCommits()
	proxy.SetDelay(1200 * time.Millisecond)
	for _, n := range b.Daemons.Nodes { // one of them has the broker's clients
		n.Kill()
		awaitCommits()
		require.NoError(t, b.Daemons.Start(ctx, n))
	}
}
