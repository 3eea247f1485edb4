package gateway_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/gateway"
)

// TestHandshakesThatDoNotEnd keep nobody from being served, nor the server from stopping.
func TestHandshakesThatDoNotEnd(t *testing.T) {
	t.Parallel()
	a := newIssuer(t)
	s := newTLSStand(t, a, func(c *gateway.Config) { c.TLS.Optional = true })
	for i := range 1000 {
		nc, err := gateway.Dial(t, s.srv.Addr().String())
		require.NoError(t, err)
		if i%2 == 0 {
			_, err = nc.Write([]byte{0x16})
			require.NoError(t, err)
		}
	}
	require.NoError(t, s.client(login, a.dialer()).Ping(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	require.NoError(t, s.srv.Shutdown(ctx))
}

// trickle is a connection on which a client writes a byte per second.
type trickle struct{ net.Conn }

func (c trickle) Write(p []byte) (int, error) {
	for i := range p {
		if _, err := c.Conn.Write(p[i : i+1]); err != nil {
			return i, err
		}
		time.Sleep(time.Second)
	}
	return len(p), nil
}

// TestAHandshakeOfAByteEachSecond is cut off: what comes does not prolong its time.
func TestAHandshakeOfAByteEachSecond(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a := newIssuer(t)
		s := newTLSStand(t, a, nil)
		nc, err := gateway.Dial(t, s.srv.Addr().String())
		require.NoError(t, err)
		config := a.client()
		config.ServerName = "127.0.0.1"
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout) // a whole greeting takes minutes
		defer cancel()
		require.Error(t, tls.Client(trickle{nc}, config).HandshakeContext(ctx))
		require.NoError(t, ctx.Err(), "the gateway closes it")
	})
}

// TestALargeRequestWithoutTLS: where TLS is optional, the largest request that Kafka takes is not taken for a handshake.
func TestALargeRequestWithoutTLS(t *testing.T) {
	t.Parallel()
	const size = 100 << 20 // socket.request.max.bytes
	a, sizes := newIssuer(t), make(chan int, 1)
	broker := newFakeBroker(t, func(nc net.Conn, f frame) bool {
		sizes <- int(f.h.Size)
		respondBytes(nc, f, nil)
		return true
	})
	s := newStandAt(t, []string{broker.addr()}, 1, localFunc(echo), func(c *gateway.Config) {
		c.TLS = gateway.TLS{Config: a.server(), Optional: true}
	})
	c := dialRaw(t, s.port(0))
	require.NoError(t, writePadded(c.nc, rawFetchHeader(7, size), size-10))
	require.Equal(t, size, <-sizes)
	answer, err := c.read()
	require.NoError(t, err)
	require.Equal(t, uint32(7), binary.BigEndian.Uint32(answer))
}

// TestBrokersWithAWrongCertificate get no login, neither the daemon's nor a client's, and check says what is wrong.
func TestBrokersWithAWrongCertificate(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, stranger := newIssuer(t), newIssuer(t)
		cluster := gateway.NewCluster(t, kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "u", "p"), kfake.TLS(a.server()))
		var trust atomic.Pointer[tls.Config]
		trust.Store(a.client())
		security := gateway.Security{Protocol: "SASL_SSL", Mechanism: "PLAIN", Username: "u", Password: "p", TLS: new(trust.Load)}
		s := newStandAt(t, cluster.ListenAddrs(), 1, localFunc(echo), func(c *gateway.Config) { c.SASL = true }, security)
		ping := func() error { return s.client(login, kgo.RequestRetries(0)).Ping(t.Context()) }
		require.NoError(t, ping())
		for fault, spoil := range map[string]func(*tls.Config){
			"has expired":       func(c *tls.Config) { c.Time = func() time.Time { return time.Now().AddDate(200, 0, 0) } },
			"valid for":         func(c *tls.Config) { c.ServerName = "another.example" },
			"unknown authority": func(c *tls.Config) { c.RootCAs = stranger.Client().RootCAs },
		} {
			wrong := a.client()
			spoil(wrong)
			trust.Store(wrong)
			require.Error(t, ping(), fault)
			findings := gateway.Check(t.Context(), gateway.DirectoryConfig{Seeds: cluster.ListenAddrs(), Ports: s.ports, Security: security.On(t)}, "", zap.NewNop())
			require.False(t, findings[0].OK, fault)
			require.Contains(t, findings[0].Text, fault)
		}
	})
}

// TestClientsWithAnExpiredCertificate are not served, as those of another authority.
func TestClientsWithAnExpiredCertificate(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a := newIssuer(t)
		var years atomic.Int32
		s := newTLSStand(t, a, func(c *gateway.Config) {
			c.TLS.Config.ClientAuth, c.TLS.Config.ClientCAs = tls.RequireAndVerifyClientCert, a.Client().RootCAs
			c.TLS.Config.Time = func() time.Time { return time.Now().AddDate(int(years.Load()), 0, 0) }
		})
		ping := func() error {
			return s.client(login, a.dialer(a.issue("client")), kgo.RequestRetries(0)).Ping(t.Context())
		}
		require.NoError(t, ping())
		years.Store(200)
		require.Error(t, ping())
	})
}
