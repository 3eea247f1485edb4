package kafka

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestATopicLookupDoesNotWaitBehindTheMirror(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
		d := newDirectory(t, c, nil)
		arrived, committed := make(chan struct{}), make(chan error, 1)
		c.ControlKey(int16(kmsg.OffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
			close(arrived)
			c.SleepControl(func() { time.Sleep(RequestTimeout / 2) })
			return req.ResponseKind(), nil, true
		})
		go func() {
			_, err := d.ClientFor(ForMirror).Request(t.Context(), &kmsg.OffsetCommitRequest{Group: "g"})
			committed <- err
		}()
		<-arrived
		for range 2 { // lookups take turns between the seed and the broker
			require.NoError(t, d.RefreshTopics(testContext(t), []string{"t"}, nil))
		}
		bubble.Advance(time.Millisecond)
		require.Empty(t, committed, "the lookup ended only after the commit")
		require.NoError(t, <-committed)
	})
}

func TestTheMirrorFollowsAMovedBroker(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(2))
		d := newDirectory(t, c, nil)
		reach := func() error {
			_, err := d.ClientFor(ForMirror).Broker(1).Request(testContext(t), new(kmsg.ListGroupsRequest))
			return err
		}
		require.NoError(t, reach())
		old, _ := d.Table().Upstream(1)
		require.NoError(t, c.RemoveNode(1))
		_, _, err := c.AddNode(1, 0)
		require.NoError(t, err)
		d.Failed(old)
		bubble.Advance(DefaultHold)
		require.NoError(t, reach())
	})
}
