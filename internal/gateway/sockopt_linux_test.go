package gateway

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAHangUpIsSeenBehindUnreadBytes(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	client, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	require.NoError(t, err)
	server, err := l.Accept()
	require.NoError(t, err)
	defer func() { _ = server.Close() }()
	_, err = client.Write([]byte("unread"))
	require.NoError(t, err)
	require.False(t, hungUp(server))
	require.NoError(t, client.Close())
	require.Eventually(t, func() bool { return hungUp(server) }, time.Minute, time.Millisecond)
}
