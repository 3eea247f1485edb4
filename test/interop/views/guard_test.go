package views

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A group that reads a view, or has workers, cannot return while it runs. Its guard member holds the real partitions, so a plain consumer
// of the topic at Kafka gets them only once the group has stopped on the daemon.
func TestAPlainConsumerWaitsAtKafka(t *testing.T) {
	const partitions = 2
	ofView := func(options ...kgo.Opt) func(*testbed.Bed, string) func() {
		return func(b *testbed.Bed, group string) func() {
			view := b.Topic + ".x4"
			b.Command(b.T, "views", "create", view, "--of", b.Topic, "--factor", "4")
			reader, granted := joinCounting(b.T, b.Daemons.Bootstrap(), group, view, options)
			b.Await("the reader has the view", func(c *assert.CollectT) { require.EqualValues(c, 4*partitions, granted.Load()) })
			return reader.Close
		}
	}
	for name, c := range map[string]struct {
		start    func(b *testbed.Bed, group string) (stop func())
		newcomer []kgo.Opt
	}{
		"classic reader of a view":  {ofView(), nil},
		"KIP-848 reader of a view":  {ofView(kgo.ServerSideBalancer()), []kgo.Opt{kgo.ServerSideBalancer()}},
		"worker":                    {startWorker, nil},
		"worker, KIP-848 newcomers": {startWorker, []kgo.Opt{kgo.ServerSideBalancer()}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := testbed.Start(t, testbed.Options{Topic: testbed.Topic{Partitions: partitions}})
			group := b.GroupID("readers")
			awaitDescribed := func(field, says string) {
				b.Await(says, func(c *assert.CollectT) {
					var described map[string]any
					b.Get(c, "/v1/groups/"+group, &described)
					require.Regexp(c, says, described[field])
				})
			}
			stop := c.start(b, group)
			awaitDescribed("phase", "^guarded")
			_, granted := joinCounting(t, b.Kafka.Bootstrap(), group, b.Topic, c.newcomer)
			awaitDescribed("home_reason", "a member waits at Kafka")
			require.Never(t, func() bool { return granted.Load() > 0 }, 8*time.Second, testbed.Interval)
			stop()
			b.Await("the consumer has the topic", func(c *assert.CollectT) { require.EqualValues(c, partitions, granted.Load()) })
		})
	}
}

// joinCounting starts a consumer, and counts the partitions that it is given.
func joinCounting(t *testing.T, bootstrap, group, topic string, options []kgo.Opt) (*kgo.Client, *atomic.Int32) {
	granted := new(atomic.Int32)
	count := kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) { granted.Add(int32(len(got[topic]))) })
	return testbed.NewClient(t, bootstrap, append([]kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), count}, options...)...), granted
}

func startWorker(b *testbed.Bed, group string) (stop func()) {
	conn, err := load.Dial(b.Daemons.Addrs()[0])
	require.NoError(b.T, err)
	b.T.Cleanup(func() { conn.Close() })
	member := load.NewRangeMember(group, b.Topic, "w1")
	member.Session = 5 * time.Minute // it sends no heartbeats
	require.NoError(b.T, member.Join(conn))
	return func() { require.NoError(b.T, member.Leave(conn)) }
}
