package admin

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/raftstore"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/leak"
)

func TestMain(m *testing.M) { leak.VerifyTestMain(m) }

func node(t *testing.T, network peer.Network, id uint64) (*Server, *peer.Port) {
	t.Helper()
	p, err := peer.Listen(context.Background(), peer.Config{NodeID: id, Listen: "127.0.0.1:0", Network: network})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	s := NewServer(id, p, zap.NewNop())
	p.Handle(peer.Admin, s.Serve)
	return s, p
}

func TestBeforeTheLogIsOpen(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := new(bubble.Network)
		s, p := node(t, network, 1)
		c := Client{Dial: &peer.Dialer{Network: network}, Addr: p.Addr().String()}
		_, err := c.Standing(t.Context())
		require.ErrorIs(t, err, ErrStarting)
		require.ErrorContains(t, err, "node 1 has not opened its log yet")
		s.Founding(raftstore.Standing{Incarnation: "one", Empty: true})
		st, err := c.Standing(t.Context())
		require.NoError(t, err)
		require.Equal(t, raftstore.Standing{Incarnation: "one", Empty: true}, st)
		_, err = c.Members(t.Context())
		require.ErrorIs(t, err, ErrStarting)
		require.ErrorIs(t, c.Remove(t.Context(), 2), ErrStarting)
	})
}

// TestFrames: a message that claims to be larger than it may, or that is none, ends the connection; nothing is allocated for it.
func TestFrames(t *testing.T) {
	for name, b := range map[string][]byte{
		"too large":   binary.BigEndian.AppendUint32(nil, MaxFrame+1),
		"the largest": binary.BigEndian.AppendUint32(nil, 1<<32-1),
		"no JSON":     append(binary.BigEndian.AppendUint32(nil, 3), "abc"...),
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				network := new(bubble.Network)
				_, p := node(t, network, 1)
				conn, err := (&peer.Dialer{Network: network}).Dial(t.Context(), peer.Admin, p.Addr().String(), 1)
				require.NoError(t, err)
				defer conn.Close()
				_, err = conn.Write(b)
				require.NoError(t, err)
				require.NoError(t, conn.SetReadDeadline(time.Now().Add(bubble.Timeout)))
				_, err = conn.Read(make([]byte, 1))
				timeout, ok := errors.AsType[net.Error](err)
				require.Error(t, err)
				require.False(t, ok && timeout.Timeout(), "the connection is closed")
			})
		})
	}
	var v request
	require.ErrorContains(t, readFrame(bytes.NewReader([]byte{0, 0, 0, 9, '{'}), &v), "EOF")
	require.ErrorContains(t, writeFrame(&bytes.Buffer{}, strings.Repeat("x", MaxFrame)), "more than a message may have")
}

// TestBootstrap: three empty nodes find one another, whoever comes last, and count the same directories.
func TestBootstrap(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := new(bubble.Network)
		var peers []raftstore.Peer
		var servers []*Server
		for id := uint64(1); id <= 3; id++ {
			s, p := node(t, network, id)
			servers = append(servers, s)
			peers = append(peers, raftstore.Peer{ID: id, Addr: p.Addr().String()})
		}
		found := func(id uint64) (map[uint64]string, error) {
			return servers[id-1].Bootstrap(t.Context(), raftstore.Founding{NodeID: id, Incarnation: string(rune('a' + id)), Peers: peers})
		}
		var wg sync.WaitGroup
		var mu sync.Mutex
		var got []map[uint64]string
		call := func(id uint64) {
			wg.Go(func() {
				f, err := found(id)
				mu.Lock()
				defer mu.Unlock()
				got = append(got, f)
				if err != nil {
					t.Error(err)
				}
			})
		}
		call(1)
		call(2)
		bubble.Advance(2 * bootstrapTimeout)
		mu.Lock()
		require.Empty(t, got, "the third one has not answered")
		mu.Unlock()
		call(3)
		wg.Wait()
		all := map[uint64]string{1: "b", 2: "c", 3: "d"}
		require.Equal(t, []map[uint64]string{all, all, all}, got)
	})
}

// TestBootstrapEnds: the end of the process ends the questions; so does a node that can never be talked to.
func TestBootstrapEnds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := new(bubble.Network)
		s, _ := node(t, network, 1)
		_, other := node(t, network, 3)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		f := raftstore.Founding{NodeID: 1, Incarnation: "a", Peers: []raftstore.Peer{{ID: 1, Addr: "x:1"}, {ID: 2, Addr: "127.0.0.1:1"}}}
		_, err := s.Bootstrap(ctx, f)
		require.ErrorIs(t, err, context.Canceled)
		f.Peers[1].Addr = other.Addr().String()
		_, err = s.Bootstrap(t.Context(), f)
		require.ErrorContains(t, err, "this is node 3")
	})
}
