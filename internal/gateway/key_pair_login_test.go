package gateway_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/auth/keypairs"
	"github.com/coordinatord/coordinatord/internal/gateway"
)

// denyBob is a broker's handler that lets all certificates read groups but bob's.
func denyBob(nc net.Conn, f frame) bool {
	resp := kmsg.ResponseForKey(f.h.Key)
	chain := nc.(*tls.Conn).ConnectionState().PeerCertificates
	if beat, ok := resp.(*kmsg.HeartbeatResponse); ok && len(chain) > 0 && chain[0].Subject.CommonName == "bob" {
		beat.ErrorCode = 30
	}
	respond(nc, f, resp)
	return true
}

// newMutual starts a gateway with pairs for alice and bob, and one for stranger from a CA that the broker does not trust.
func newMutual(t *testing.T, version uint16, auth tls.ClientAuthType, changes ...func(listener *tls.Config)) (certified, gateway.DirectoryConfig) {
	a, dir := newIssuer(t), t.TempDir()
	for name, ca := range map[string]issuer{"alice": a, "bob": a, "stranger": newIssuer(t)} {
		files, err := ca.Issue(name)
		require.NoError(t, err)
		require.NoError(t, os.Rename(files.Cert, filepath.Join(dir, name+".crt")))
		require.NoError(t, os.Rename(files.Key, filepath.Join(dir, name+".key")))
	}
	pairs, err := keypairs.Open(keypairs.Config{Path: dir, Now: time.Now, Log: zap.NewNop(), Reserved: func(*x509.Certificate) bool { return false }})
	require.NoError(t, err)
	listener := a.server()
	listener.MaxVersion = version
	listener.ClientAuth, listener.ClientCAs = auth, a.Client().RootCAs
	for _, change := range changes {
		change(listener)
	}
	broker := newFakeBrokerOn(t, tls.NewListener(gateway.Listen(t, "127.0.0.1:0"), listener), denyBob)
	own := a.client(a.issue("daemon"))
	own.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	security := gateway.Security{Protocol: "SSL", TLS: new(func() *tls.Config { return own })}
	core, lines := observer.New(zap.WarnLevel)
	s := newStandAt(t, []string{broker.addr()}, 1, localFunc(echo), func(c *gateway.Config) {
		c.TLS.Config, c.Wire.Log = a.server(), zap.New(core)
		c.TLS.Config.ClientAuth, c.TLS.Config.ClientCAs = tls.RequireAndVerifyClientCert, a.Client().RootCAs
		c.Rights = gateway.Rights{Mode: gateway.RightsKafka, Cache: time.Hour}
		c.Principal = new(func(c *x509.Certificate) (string, error) { return c.Subject.CommonName, nil })
		c.KeyPairs = pairs
	}, security)
	return certified{s, a, lines}, gateway.DirectoryConfig{Seeds: []string{broker.addr()}, Ports: s.ports, Encrypted: true, KeyPairs: pairs, Security: security.On(t)}
}

func (s certified) refuses(user, why string) {
	s.t.Helper()
	for _, req := range []kmsg.Request{newHeartbeat(), &kmsg.MetadataRequest{Version: 9}} {
		c := s.dial(user)
		_, _ = c.nc.Write(new(kmsg.RequestFormatter).AppendRequest(nil, req, 1)) // the gateway may have closed already
		_, err := c.read()
		require.Error(s.t, err)
		synctest.Wait()
		lines := s.log.TakeAll()
		require.Len(s.t, lines, 1)
		require.Regexp(s.t, why, lines[0].ContextMap()["error"])
	}
}

func TestKeyPairsGiveEachClientItsOwnPrincipal(t *testing.T) {
	t.Parallel()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		inBubble(t, func(t *testing.T) {
			s, check := newMutual(t, version, tls.VerifyClientCertIfGiven)
			for range 2 { // no time passes, so a backoff after a refusal would hit alice
				require.Zero(t, s.dial("alice").beat(1))
				require.Equal(t, int16(30), s.dial("bob").beat(1))
				s.refuses("carol", `no key pair in .* has the subject "CN=carol"`)
				s.refuses("stranger", `did not accept the key pair .*stranger.crt of "CN=stranger"`)
			}
			require.True(t, s.srv.ClientsHaveOwnACLs())
			require.Nil(t, s.srv.KnownRights())
			findings := fmt.Sprint(gateway.Check(t.Context(), check, "", zap.NewNop()))
			require.Contains(t, findings, `{true Broker 0 accepts the key pair of "CN=bob"`)
			require.Contains(t, findings, `{false Clients with the subject "CN=stranger" cannot reach broker 0`)
		})
	}
}

func TestKeyPairsNeedABrokerThatAsksForThem(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s, _ := newMutual(t, tls.VersionTLS13, tls.NoClientCert)
		s.refuses("alice", "ssl.client.auth")
	})
}

func TestABrokerThatDiesInTheHandshakeIsNotSaidToRefuse(t *testing.T) {
	t.Parallel()
	dieAtAlice := func(listener *tls.Config) {
		listener.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			config := listener.Clone()
			config.VerifyConnection = func(state tls.ConnectionState) error {
				if state.PeerCertificates[0].Subject.CommonName == "alice" {
					return hello.Conn.Close()
				}
				return nil
			}
			return config, nil
		}
	}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		inBubble(t, func(t *testing.T) {
			s, _ := newMutual(t, version, tls.RequireAndVerifyClientCert, dieAtAlice)
			s.refuses("alice", "the broker has stopped, or")
			require.Equal(t, int16(30), s.dial("bob").beat(1))
		})
	}
}

func TestAKeyPairWaitsForABusyBroker(t *testing.T) {
	t.Parallel()
	slowForAlice := func(listener *tls.Config) {
		listener.VerifyConnection = func(state tls.ConnectionState) error {
			if state.PeerCertificates[0].Subject.CommonName == "alice" {
				time.Sleep(9 * time.Second) // Java gives a broker 10 s
			}
			return nil
		}
	}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		inBubble(t, func(t *testing.T) {
			s, _ := newMutual(t, version, tls.RequireAndVerifyClientCert, slowForAlice)
			require.Zero(t, s.dial("alice").beat(1))
		})
	}
}
