package peer

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNames: of the certificates of one authority, those of members and of who was named open the port, from any address; a client's does
// not, and both sides are told why.
func TestNames(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := newAuthority(t)
		loopback := []net.IP{net.IPv4(127, 0, 0, 1)}
		member := ca.named(t, pkix.Name{CommonName: "node"}, nil, "c2.example.com")
		operator := ca.named(t, pkix.Name{CommonName: "ops"}, nil)
		client := ca.named(t, pkix.Name{CommonName: "alice", Organization: []string{"billing"}}, nil)
		all := true
		names := &Names{Known: func() ([]string, bool) { return []string{"c2.example.com", "ops"}, all }}
		p := port(t, 1, func(c *Config) {
			own := ca.named(t, pkix.Name{}, loopback)
			c.TLS, c.Names = func() *tls.Config { return own }, names
		})
		p.Handle(Raft, func(c *Conn) { _ = c.Close() })
		dial := func(c *tls.Config, kind Kind) error {
			conn, err := (&Dialer{Network: network, NodeID: 2, TLS: c}).Dial(t.Context(), kind, p.Addr().String(), 1)
			if err == nil {
				require.NoError(t, conn.Close())
			}
			return err
		}
		require.NoError(t, dial(member, Raft))
		require.NoError(t, dial(operator, Admin))
		for _, kind := range []Kind{Raft, Relay, Admin} {
			err := dial(client, kind)
			var refused *RefusedError
			require.ErrorAs(t, err, &refused)
			require.False(t, refused.Temporary())
			require.ErrorContains(t, err, `"CN=alice,O=billing" names no member of the cluster`)
			require.ErrorContains(t, err, "--peer-tls-names")
		}
		p.awaitLog(t, "alice", "--peer-tls-names") // once for the three

		all = false // the members are not known yet
		require.NoError(t, dial(member, Raft))
		require.NoError(t, dial(client, Admin))
		err := dial(client, Raft)
		var refused *RefusedError
		require.ErrorAs(t, err, &refused)
		require.True(t, refused.Temporary())
		p.awaitLog(t, "does not know the members")
	})
}
