package gateway

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func newDials(t *testing.T) *dials {
	t.Helper()
	return &dials{dir: idleDirectory(t, testPorts), timeout: time.Second}
}

func TestFailedAddressIsLeftAloneForAMoment(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		addr := FreeAddr(t)
		d := newDials(t)
		require.True(t, d.mayDial(addr))
		_, first := d.dial(t.Context(), addr)
		require.Error(t, first)
		bubble.Advance(minBackoff - 1)
		require.False(t, d.mayDial(addr))
		_, second := d.dial(t.Context(), addr)
		require.Same(t, first, second, "the second attempt has dialled")
		bubble.Advance(1)
		require.True(t, d.mayDial(addr))

		Listen(t, addr)
		nc, err := d.dial(t.Context(), addr)
		require.NoError(t, err)
		require.NoError(t, nc.Close())
		require.True(t, d.mayDial(addr), "a success forgets the failures")
		require.Empty(t, d.failed)
	})
}

func TestBackoffGrowsToItsBound(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		addr := FreeAddr(t)
		d := newDials(t)
		want := minBackoff
		for range 8 {
			_, err := d.dial(t.Context(), addr)
			require.Error(t, err)
			require.Equal(t, want, d.failed[addr].backoff)
			bubble.Advance(want)
			want = min(2*want, maxBackoff)
		}
		require.Equal(t, maxBackoff, want)
	})
}

func TestClientThatGoesIsNoFailureOfTheBroker(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		d := newDials(t)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := d.dial(ctx, "127.0.0.1:1")
		require.Error(t, err)
		require.True(t, d.mayDial("127.0.0.1:1"))
	})
}
