package kafka

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A commit of the mirror that arrives after a network cut would replace later ones.
func TestTheDaemonsOwnConnectionsSendNothingAfterTheirClose(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	client, err := Security{}.dialClient(t.Context(), "tcp", l.Addr().String())
	require.NoError(t, err)
	broker, err := l.Accept()
	require.NoError(t, err)
	defer func() { _ = broker.Close() }()
	require.NoError(t, client.Close())
	_, err = broker.Read(make([]byte, 1))
	require.ErrorIs(t, err, syscall.ECONNRESET)
}
