package gateway_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/coordinatord/coordinatord/wire"
)

// issuer is an authority for servers and clients at 127.0.0.1.
type issuer struct {
	*testca.Authority
	t testing.TB
}

func newIssuer(t testing.TB) issuer {
	a, err := testca.New(t.TempDir())
	require.NoError(t, err)
	return issuer{a, t}
}

func (a issuer) issue(name string) tls.Certificate {
	files, err := a.Issue(name)
	require.NoError(a.t, err)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	require.NoError(a.t, err)
	return pair
}

// client is what a client of the issuer's servers has.
func (a issuer) client(certs ...tls.Certificate) *tls.Config {
	c := a.Client()
	c.Certificates = certs
	return c
}

// dialer makes a franz-go client use TLS.
func (a issuer) dialer(certs ...tls.Certificate) kgo.Opt {
	opts, err := gateway.Security{Protocol: "SSL", TLS: new(func() *tls.Config { return a.client(certs...) })}.On(a.t).ClientOptions()
	require.NoError(a.t, err)
	return opts[0]
}

func (a issuer) server() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{a.issue("server")}}
}

// newTLSStand is a gateway with TLS before brokers with TLS that ask for a login.
func newTLSStand(t *testing.T, a issuer, edit func(*gateway.Config)) *stand {
	t.Helper()
	cluster := gateway.NewCluster(t, kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "u", "p"), kfake.SeedTopics(1, "t"), kfake.TLS(a.server()))
	s := newStandAt(t, cluster.ListenAddrs(), 1, localFunc(echo), func(c *gateway.Config) {
		c.SASL, c.TLS.Config = true, a.server()
		if edit != nil {
			edit(c)
		}
	}, gateway.Security{Protocol: "SASL_SSL", Mechanism: "PLAIN", Username: "u", Password: "p", TLS: new(func() *tls.Config { return a.client() })})
	s.cluster, s.access = cluster, []kgo.Opt{login, a.dialer()}
	waitForVersions(t, s)
	return s
}

var login = kgo.SASL(plain.Auth{User: "u", Pass: "p"}.AsMechanism())

// roundTrip writes records and reads them, also through a view, which the daemon reads with its own login.
func roundTrip(t *testing.T, s *stand, opts ...kgo.Opt) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	producer := s.client(append(opts, kgo.DefaultProduceTopic("t"))...)
	for i := range 20 {
		r := &kgo.Record{Key: fmt.Append(nil, i), Value: make([]byte, 100_000)}
		require.NoError(t, producer.ProduceSync(ctx, r).FirstErr())
	}
	_, err := newHeartbeat().RequestWith(ctx, producer)
	require.NoError(t, err)
	for _, topic := range []string{"t", "t.x2"} {
		consumer := s.client(append(opts, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
		for n := 0; n < 20; {
			fetches := consumer.PollFetches(ctx)
			require.NoError(t, fetches.Err())
			n += fetches.NumRecords()
		}
	}
}

func TestTLSOnBothSides(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a := newIssuer(t)
		s := newTLSStand(t, a, nil)
		s.show("t.x2", "t", 1, 2)
		roundTrip(t, s, login, a.dialer())

		// A connection that has rested is looked at before it is used again: brokers may have sent tickets on it.
		cl := s.client(login, a.dialer(), kgo.DefaultProduceTopic("t"))
		for range 3 {
			require.NoError(t, cl.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr())
			bubble.Advance(idleCheck)
		}
	})
}

// plaintextCounter counts the clients without TLS.
type plaintextCounter struct{ n atomic.Int32 }

func (*plaintextCounter) Request(int16, int16) {}
func (*plaintextCounter) Bytes(int, int)       {}
func (*plaintextCounter) Connections(int)      {}
func (c *plaintextCounter) Plaintext()         { c.n.Add(1) }

// TestOptionalTLS: clients with and without TLS share the ports.
func TestOptionalTLS(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a := newIssuer(t)
		var plaintext plaintextCounter
		s := newTLSStand(t, a, func(c *gateway.Config) { c.TLS.Optional, c.Metrics = true, &plaintext })
		s.show("t.x2", "t", 1, 2)
		before := plaintext.n.Load()
		roundTrip(t, s, login, a.dialer())
		require.Equal(t, before, plaintext.n.Load())
		roundTrip(t, s, login)
		require.Greater(t, plaintext.n.Load(), before)
	})
}

// TestPlaintextWhereTLSIsRequired: the connection is closed without a byte, which a Kafka client would take for an answer.
func TestPlaintextWhereTLSIsRequired(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := newTLSStand(t, newIssuer(t), nil)
		nc, err := gateway.Dial(t, s.srv.Addr().String())
		require.NoError(t, err)
		_, err = nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, newHeartbeat(), 1))
		require.NoError(t, err)
		require.NoError(t, nc.SetDeadline(time.Now().Add(testTimeout)))
		n, err := nc.Read(make([]byte, 100))
		require.Zero(t, n)
		require.Error(t, err)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	})
}

// TestClientCertificates are a gate before the login.
func TestClientCertificates(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, stranger := newIssuer(t), newIssuer(t)
		s := newTLSStand(t, a, func(c *gateway.Config) {
			c.TLS.Config.ClientAuth, c.TLS.Config.ClientCAs = tls.RequireAndVerifyClientCert, a.Client().RootCAs
		})
		ask := func(certs ...tls.Certificate) error {
			cl := s.client(login, a.dialer(certs...), kgo.RequestRetries(0))
			return cl.Ping(t.Context())
		}
		require.NoError(t, ask(a.issue("client")))
		require.Error(t, ask())
		require.Error(t, ask(stranger.issue("client")))
	})
}

// TestACertificateIsNoLogin: a client with nothing else has the permissions of User:ANONYMOUS, as which Kafka sees it.
func TestACertificateIsNoLogin(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, g := newIssuer(t), newGuard(t)
		g.say(30)
		s := newStandAt(t, []string{g.addr()}, 1, localFunc(echo), func(c *gateway.Config) {
			c.TLS.Config = a.server()
			c.TLS.Config.ClientAuth, c.TLS.Config.ClientCAs = tls.RequireAndVerifyClientCert, a.Client().RootCAs
			c.Rights = gateway.Rights{Mode: gateway.RightsKafka, Cache: testCache}
		})
		cl := s.client(a.dialer(a.issue("alice")))
		resp, err := cl.SeedBrokers()[0].Request(t.Context(), newHeartbeat())
		require.NoError(t, err)
		require.Equal(t, int16(30), resp.(*kmsg.HeartbeatResponse).ErrorCode)
	})
}

var (
	_ gateway.PlaintextMetrics = (*plaintextCounter)(nil)
	_ wire.Metrics             = (*plaintextCounter)(nil)
)
