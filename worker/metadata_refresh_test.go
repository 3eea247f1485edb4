package worker

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestMovedCoordinator: a broker that cannot be reached may have another address by now.
func TestMovedCoordinator(t *testing.T) {
	kafka, err := kfake.NewCluster(kfake.NumBrokers(2))
	require.NoError(t, err)
	defer kafka.Close()
	var away atomic.Bool
	asked := make(chan struct{}, 100)
	kafka.ControlKey(int16(kmsg.Metadata), func(kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		if away.Load() {
			asked <- struct{}{}
		}
		return nil, nil, false
	})
	addrs := kafka.ListenAddrs()
	c, err := New(Config{
		Brokers: addrs[:1], Group: "g", Topics: []string{"t"}, Workers: Workers("w", 1),
		Handler: func(context.Context, *kgo.Record) error { return nil },
		Options: []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
			if away.Load() && host == addrs[1] {
				return nil, errors.New("nobody is there")
			}
			return new(net.Dialer).DialContext(ctx, network, host)
		})},
	})
	require.NoError(t, err)
	cl, err := c.newClient()
	require.NoError(t, err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl) // the brokers are known from here on
	require.NoError(t, err)
	away.Store(true)
	_, err = kmsg.NewPtrHeartbeatRequest().RequestWith(ctx, cl.Broker(1))
	require.Error(t, err)
	select {
	case <-asked:
	case <-ctx.Done():
		t.Fatal("the client does not look for the broker's address")
	}
}
