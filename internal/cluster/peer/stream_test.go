package peer

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

// A machine that is gone refuses nothing: its address is silent.
func TestRaftDialsPastASilentAddress(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		silent, err := network.Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer silent.Close()
		var layers []raft.StreamLayer
		for id := range uint64(2) {
			p, err := Listen(t.Context(), Config{NodeID: id + 1, Listen: "127.0.0.1:0", Logger: zap.NewNop(), Network: network})
			require.NoError(t, err)
			layer := p.StreamLayer()
			t.Cleanup(func() {
				_ = layer.Close()
				_ = p.Close()
			})
			layers = append(layers, layer)
		}
		c, err := layers[0].Dial(raft.ServerAddress(fmt.Sprintf("2@%s,%s", silent.Addr(), layers[1].Addr())), handshakeTimeout)
		require.NoError(t, err)
		require.NoError(t, c.Close())
	})
}
