//go:build unix

package gateway

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// TestPoll holds a socket and an in-memory connection, on which the other tests run, to the same results.
func TestPoll(t *testing.T) {
	test := func(t *testing.T) {
		ln := Listen(t, "127.0.0.1:0")
		nc, err := Dial(t, ln.Addr().String())
		require.NoError(t, err)
		broker, err := ln.Accept()
		require.NoError(t, err)
		defer broker.Close()
		poll := pollerOf(nc)
		state := func() [2]bool { open, data := poll(); return [2]bool{open, data} }
		require.NoError(t, nc.SetReadDeadline(time.Unix(1, 0)))
		require.Equal(t, [2]bool{true, false}, state(), "an expired deadline is not a close")

		_, err = broker.Write([]byte{1})
		require.NoError(t, err)
		require.NoError(t, broker.Close())
		bubble.Await(t, "the byte", func() bool { return state() == [2]bool{true, true} })
		require.NoError(t, nc.SetReadDeadline(time.Time{}))
		_, err = nc.Read(make([]byte, 1))
		require.NoError(t, err, "polling consumes nothing")
		bubble.Await(t, "the close", func() bool { return state() == [2]bool{false, false} })
	}
	t.Run("TCP", test)
	t.Run("memory", func(t *testing.T) { InBubble(t, test) })
}
