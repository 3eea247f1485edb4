package relay

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/wire"
)

// framed puts a length before a frame's bytes.
func framed(b ...byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)
}

// ends checks that the other side closes the connection.
func ends(t *testing.T, c net.Conn) {
	t.Helper()
	require.NoError(t, c.SetDeadline(time.Now().Add(waitTimeout)))
	_, err := io.Copy(io.Discard, c)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

// said waits for a log line whose reason has some words.
func (n *node) said(t *testing.T, words string) {
	t.Helper()
	bubble.Await(t, "the log line "+words, func() bool {
		return n.lines.Filter(func(e observer.LoggedEntry) bool { return strings.Contains(fmt.Sprint(e.ContextMap()["error"]), words) }).Len() > 0
	})
}

// TestHostileLeader: what is no leader's speech ends its link, and nothing else.
func TestHostileLeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2)
		n := r.nodes[1]
		dial := func(greeting ...byte) *peer.Conn {
			c, err := r.nodes[0].port.Dial(t.Context(), peer.Relay, n.port.Addr().String(), 2)
			require.NoError(t, err)
			_, err = c.Write(greeting)
			require.NoError(t, err)
			return c
		}
		lead := func(term byte) *peer.Conn {
			c := dial(version, 0, 0, 0, 0, 0, 0, 0, term)
			var welcome [welcomeLen]byte
			_, err := io.ReadFull(c, welcome[:])
			require.NoError(t, err)
			require.Equal(t, [welcomeLen]byte{version, welcomeAccepted}, welcome)
			return c
		}

		c := dial(9, 0, 0, 0, 0, 0, 0, 0, 1)
		ends(t, c)
		n.said(t, "the peer uses version 9 of the relay protocol, and this node uses 1")
		c = dial(version, 0, 0)
		require.NoError(t, c.Close())
		n.said(t, "cannot read the greeting")

		term := byte(1)
		for says, frame := range map[string][]byte{
			"a length of 0": {0, 0, 0, 0},
			fmt.Sprint("a length of ", uint32(1<<32-1)): {255, 255, 255, 255, 1},
			"kind 77":                framed(77),
			"kind 1":                 framed(kindRequest, 1),
			"a response of 3 bytes":  framed(kindResponse, 0, 0),
			"a response of 10 bytes": framed(kindResponse, 0, 0, 0, 0, 0, 0, 0, 1, 9),
		} {
			c := lead(term)
			term++
			_, err := c.Write(frame)
			require.NoError(t, err)
			ends(t, c)
			n.said(t, says)
		}

		// An answer that nobody waits for, one that is cut, and one to ListGroups that is none.
		c = lead(term)
		_, err := c.Write(framed(kindResponse, 0, 0, 0, 0, 0, 0, 0, 99, 0))
		require.NoError(t, err)
		cl := n.client(t)
		defer cl.ended()
		list := cl.send(&kmsg.ListGroupsRequest{}, 4)
		_, err = readFrame(wire.NewReader(c, nil))
		require.NoError(t, err)
		_, err = c.Write(framed(kindResponse, 0, 0, 0, 0, 0, 0, 0, 1, 0, 1, 2))
		require.NoError(t, err)
		require.Nil(t, get(t, list))
		ends(t, c)
		n.said(t, "cannot decode a response to ListGroups")

		c = lead(term + 1)
		beat := cl.heartbeat(1)
		_, err = c.Write([]byte{0, 0, 0, 100, kindResponse, 0})
		require.NoError(t, err)
		require.NoError(t, c.Close())
		r.lead(1, uint64(term)+2)
		accept(r.nodes[0].calls.take(t))
		require.Zero(t, codeOf(t, get(t, beat)))
		_, err = r.nodes[0].port.Dial(t.Context(), peer.Relay, n.port.Addr().String(), 2)
		require.NoError(t, err)
	})
}

// TestHostileFollower: what is no follower's speech ends its link, which the leader makes anew; a request that cannot be read
// costs the client's connection alone.
func TestHostileFollower(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1)
		taken := make(chan *peer.Conn)
		port, err := peer.Listen(t.Context(), peer.Config{NodeID: 2, Listen: "127.0.0.1:0", Network: r.network})
		require.NoError(t, err)
		defer port.Close()
		port.Handle(peer.Relay, func(c *peer.Conn) {
			var greeting [greetingLen]byte
			if _, err := io.ReadFull(c, greeting[:]); err == nil {
				taken <- c
			}
		})
		leader := r.nodes[0]
		leader.server.cfg.Members = func() []Member { return []Member{{1, nil}, {2, []string{port.Addr().String()}}} }
		defer leader.server.Close()
		leader.server.Lead(1)
		leader.router.Lead(1)

		c := <-taken
		_, err = c.Write([]byte{9, welcomeVersion})
		require.NoError(t, err)
		leader.said(t, "the peer uses version 9 of the relay protocol")
		require.NoError(t, c.Close())
		accepted := func() *peer.Conn {
			c := <-taken
			_, err := c.Write([]byte{version, welcomeAccepted})
			require.NoError(t, err)
			return c
		}
		request := func(key, version int16, body []byte) []byte {
			b := make([]byte, requestHead)
			b[0], b[8], b[16] = kindRequest, 1, 1
			binary.BigEndian.PutUint16(b[17:], uint16(key))
			binary.BigEndian.PutUint16(b[19:], uint16(version))
			return append(b, body...)
		}
		long := request(12, 3, nil)
		long[25] = 1 // 256 bytes of client id
		for says, frame := range map[string][]byte{
			"kind 2":                 framed(kindResponse, 0),
			"a request of 2 bytes":   framed(kindRequest, 0),
			"ends inside its names":  framed(long...),
			"the end of a stream":    framed(kindGone, 1),
			"a query of 1 bytes":     framed(kindQuery),
			"a length of 1000000000": {0x3b, 0x9a, 0xca, 0},
		} {
			c := accepted()
			_, err := c.Write(frame)
			require.NoError(t, err)
			ends(t, c)
			leader.said(t, says)
		}
		c = accepted()
		for _, bad := range [][]byte{request(12, 3, []byte{0}), request(12, 99, nil), request(0, 3, nil), request(-1, -1, nil)} {
			_, err := c.Write(framed(bad...))
			require.NoError(t, err)
			for {
				b, err := readFrame(wire.NewReader(c, nil))
				require.NoError(t, err)
				if b[0] == kindAlive {
					continue
				}
				_, o, _, err := parseResponse(b)
				require.NoError(t, err)
				require.Equal(t, outcomeClose, o)
				break
			}
		}
		_, err = c.Write(framed(kindGone, 0, 0, 0, 0, 0, 0, 0, 9)) // a stream that was never heard of
		require.NoError(t, err)
		leader.calls.none(t)
	})
}

// FuzzFrames: no input makes a reader panic, and what is read is what was written.
func FuzzFrames(f *testing.F) {
	r := wire.NewRequest(&kmsg.HeartbeatRequest{Version: 3}, "client", "/127.0.0.1", 1, nil)
	r.Body = []byte{1, 2, 3}
	f.Add(appendRequest(nil, 1, 2, r)[lengthLen:])
	f.Add(appendResponse(nil, 7, outcomeAnswered, func(b []byte) []byte { return append(b, 1) })[lengthLen:])
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 {
			return // readFrame gives none
		}
		if p, err := parseRequest(b); err == nil {
			require.LessOrEqual(t, len(p.client)+len(p.host)+len(p.body)+requestHead, len(b))
		}
		if s, o, body, err := parseResponse(b); err == nil {
			again := appendResponse(nil, s, o, func(dst []byte) []byte { return append(dst, body...) })
			require.Equal(t, b[1:], again[lengthLen+1:])
		}
	})
}
