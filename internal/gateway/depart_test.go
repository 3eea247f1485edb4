package gateway_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// TestDepartingClientsGoElsewhere: while a client produces, its gateway is told to have it go to another one. No request fails,
// and the gateway ends without anybody left.
func TestDepartingClientsGoElsewhere(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := newStand(t, 3, localFunc(echo), nil, kfake.SeedTopics(6, "orders"))
		b := newStandAt(t, a.cluster.ListenAddrs(), 3, localFunc(echo), nil)
		ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
		defer cancel()
		client := a.client(kgo.MetadataMinAge(100*time.Millisecond), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ConsumeTopics("orders"), kgo.FetchMaxWait(200*time.Millisecond))
		stop, done := make(chan struct{}), make(chan int)
		go func() {
			n := 0
			for {
				select {
				case <-stop:
					done <- n
					return
				case <-time.After(20 * time.Millisecond):
				}
				if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr(); err != nil {
					t.Error(err)
				}
				n++
			}
		}()
		require.NoError(t, client.PollFetches(ctx).Err())

		a.dir.Known().Advertise(kafka.Advertised{Address: func(id int32) (host string, port int32, ok bool) {
			port, ok = b.ports.Port(id)
			return b.ports.Host, port, ok
		}})
		a.srv.Depart(ctx)
		require.NoError(t, ctx.Err(), "clients come for ever")
		require.NoError(t, a.srv.Shutdown(ctx))
		require.NoError(t, client.PollFetches(ctx).Err())
		require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("last")}).FirstErr())
		close(stop)
		require.Positive(t, <-done)
	})
}

// TestDepartEnds when its time is over, though a client does not go.
func TestDepartEnds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		client := s.client()
		require.NoError(t, client.Ping(t.Context()))
		s.srv.Depart(ctx)
		require.NoError(t, client.Ping(t.Context()), "it is served as before")
	})
}
