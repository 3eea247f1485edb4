// Package peertest lets a feature test its peer operations over the real transport.
package peertest

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// Connect returns a server without a log, and a client of it. It must be called in a bubble.
func Connect(t *testing.T) (*admin.Server, *admin.Client) {
	t.Helper()
	network := new(bubble.Network)
	port, err := peer.Listen(context.Background(), peer.Config{NodeID: 1, Listen: "127.0.0.1:0", Network: network})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, port.Close()) })
	server := admin.NewServer(1, port, zap.NewNop())
	port.Handle(peer.Admin, server.Serve)
	return server, &admin.Client{Dial: &peer.Dialer{Network: network}, Addr: port.Addr().String()}
}
