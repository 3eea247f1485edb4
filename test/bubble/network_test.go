package bubble

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNetworkBehavesLikeTCP(t *testing.T) {
	Run(t, func(t *testing.T) {
		n := &Network{Latency: time.Second}
		l, err := n.Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		_, err = n.Listen(t.Context(), "tcp", l.Addr().String())
		require.ErrorIs(t, err, syscall.EADDRINUSE)
		client, err := n.DialContext(t.Context(), "tcp", l.Addr().String())
		require.NoError(t, err)
		sent := time.Now()
		_, err = client.Write(make([]byte, bufferBytes))
		require.NoError(t, err, "a write needs no reader")
		require.NoError(t, client.SetDeadline(sent.Add(time.Millisecond)))
		_, err = client.Write([]byte{1})
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "the buffer is full")
		_, err = client.Read(make([]byte, 1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.NoError(t, client.Close())

		server, err := l.Accept()
		require.NoError(t, err)
		got, err := io.ReadAll(server)
		require.NoError(t, err)
		require.Len(t, got, bufferBytes)
		require.Equal(t, n.Latency+time.Millisecond, time.Since(sent))
		_, err = server.Write([]byte{1})
		require.NoError(t, err)
		_, err = server.Write([]byte{1})
		require.ErrorIs(t, err, syscall.EPIPE)

		require.NoError(t, l.Close())
		_, err = l.Accept()
		require.ErrorIs(t, err, net.ErrClosed)
		_, err = n.DialContext(t.Context(), "tcp", l.Addr().String())
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}
