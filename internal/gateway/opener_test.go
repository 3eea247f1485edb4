package gateway

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/wire"
)

// TestOpener: each connection has a Local of its own, whose end is told once.
func TestOpener(t *testing.T) {
	dir, err := NewDirectory(DirectoryConfig{Seeds: []string{"127.0.0.1:1"}, Ports: testPorts}, zap.NewNop())
	require.NoError(t, err)
	defer dir.Close()
	open, all := 0, 0
	s, err := NewServer(Config{Listen: "127.0.0.1:0", Ports: testPorts}, dir, func() (wire.Local, func()) {
		open++
		all++
		return deaf{}, func() {
			open--
		}
	}, zap.NewNop())
	require.NoError(t, err)
	for want := 1; want <= 3; want++ {
		client, server := net.Pipe()
		require.NoError(t, client.Close())
		s.serve(t.Context(), server, -1)
		require.Zero(t, open)
		require.Equal(t, want, all)
	}
}
