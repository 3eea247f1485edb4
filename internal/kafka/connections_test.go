package kafka

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

const sampledAddr = "broker:1"

func sampleResponse(d *Directory, took time.Duration) {
	d.times.OnBrokerE2E(kgo.BrokerMetadata{Host: "broker", Port: 1}, int16(kmsg.Metadata), kgo.BrokerE2E{TimeToRead: took})
}

func TestALongQueueGetsFurtherConnections(t *testing.T) {
	for _, row := range []struct {
		commits        bool
		took           time.Duration
		requests, want int
	}{
		{false, 10 * time.Millisecond, 1000, 1},
		{false, time.Second, 1000, maxConnections},
		{true, 0, commitsPerConnection, 1},
		{true, 0, 10 * commitsPerConnection, 10},
		{true, 0, 1000, maxConnections},
		{true, time.Second, 10, 10},
	} {
		bubble.Run(t, func(t *testing.T) {
			d := idleDirectory(t, testPorts)
			sampleResponse(d, row.took)
			cs := d.commits
			if !row.commits {
				cs = d.NewConnections()
			}
			var busy []*connection
			for range row.requests {
				c, err := cs.acquire(sampledAddr)
				require.NoError(t, err)
				busy = append(busy, c)
			}
			bubble.Advance(2 * keepIdle)
			require.Len(t, cs.byAddr[sampledAddr], row.want)
			for _, c := range busy {
				cs.release(c)
			}
			bubble.Advance(keepIdle)
			require.Empty(t, cs.byAddr)
		})
	}
}

func TestATimeoutGrowsWhileItRuns(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		d, began := idleDirectory(t, testPorts), time.Now()
		ctx, cancel := d.WithPatience(t.Context(), RequestTimeout, 2)
		defer cancel()
		child, cancelChild := context.WithCancel(ctx)
		defer cancelChild()
		bubble.Advance(time.Second)
		sampleResponse(d, time.Second)
		<-child.Done()
		require.ErrorIs(t, child.Err(), context.DeadlineExceeded)
		require.Equal(t, RequestTimeout+2*patienceFactor*time.Second, time.Since(began))
	})
}
