package gateway

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pires/go-proxyproto"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/codec/proxyheader"
	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/coordinatord/coordinatord/wire"
)

// The addresses exist only in the bubble's network.
const (
	listedProxy = "192.0.2.1"
	unlisted    = "198.51.100.1"
	headerV1    = "PROXY TCP4 203.0.113.7 192.0.2.1 5000 443\r\n"
	headerV2    = "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x10\xcb\x00\x71\x07\xc0\x00\x02\x01\x13\x88\x01\xbb\x04\x00\x01P" // the same, with padding
	headerLocal = "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"
)

// entrance is a gateway with a template and a listed proxy. Its brokers 0 and 1 would share a port.
type entrance struct {
	t    *testing.T
	srv  *Server
	logs *observer.ObservedLogs
	ca   *testca.Authority // nil: plaintext
	seen chan *wire.Request
}

func newEntrance(t *testing.T, encrypted bool) *entrance {
	core, logs := observer.New(zap.WarnLevel)
	e := &entrance{t: t, logs: logs, seen: make(chan *wire.Request, 1)}
	cfg := Config{
		Listen: "127.0.0.1:443", Proxies: &[]netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
		Ports: Ports{Host: "127.0.0.1", First: 444, Last: 444, Shared: true, Template: "b{broker}-n{node}.kafka.test:443", Node: 1},
	}
	if encrypted {
		ca, err := testca.New(t.TempDir())
		require.NoError(t, err)
		files, err := ca.IssueFor("server", "*.kafka.test", "127.0.0.1")
		require.NoError(t, err)
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		require.NoError(t, err)
		e.ca, cfg.TLS.Config = ca, &tls.Config{Certificates: []tls.Certificate{pair}}
	}
	dir := OpenDirectory(t, DirectoryConfig{Seeds: NewCluster(t, kfake.NumBrokers(2)).ListenAddrs(), Ports: cfg.Ports}, zap.NewNop())
	dir.Start(t.Context())
	e.srv = OpenServer(t, cfg, dir, Always(e), zap.New(core))
	synctest.Wait()
	return e
}

func (e *entrance) Serve(r *wire.Request) {
	e.seen <- r
	r.Reply(r.Msg.ResponseKind())
}

type connFrom struct {
	net.Conn
	ip string
}

func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 1} }

// connect opens a connection to the bootstrap port, and sends its first bytes.
func (e *entrance) connect(from, first string) net.Conn {
	ln := Listen(e.t, FreeAddr(e.t))
	go func() {
		if accepted, err := ln.Accept(); err == nil && e.srv.admit(connFrom{accepted, from}) {
			e.srv.serve(e.t.Context(), connFrom{accepted, from}, -1)
		}
	}()
	nc, err := Dial(e.t, ln.Addr().String())
	require.NoError(e.t, err)
	io.WriteString(nc, first)
	return nc
}

// request returns a request as the coordinator gets it, or nil if the connection is closed instead.
func (e *entrance) request(nc net.Conn, serverName string) *wire.Request {
	if e.ca != nil {
		config := e.ca.Client()
		config.ServerName = serverName
		nc = tls.Client(nc, config)
	}
	nc.Write(load.Frame(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}, 1))
	if _, err := load.NewConn(nc).ReadFrame(); err != nil {
		return nil
	}
	return <-e.seen
}

func (e *entrance) requireWarning(text string) {
	e.t.Helper()
	synctest.Wait()
	lines := e.logs.TakeAll()
	require.Len(e.t, lines, 1, text)
	require.Contains(e.t, lines[0].ContextMap()["error"], text)
}

func TestServerNameSelectsTheBroker(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		e := newEntrance(t, true)
		for name, want := range map[string]int32{
			"b0-n1.kafka.test": 0, "b1-n1.kafka.test": 1, "B1-N9.kafka.test": 1, "other.kafka.test": -1, "127.0.0.1": -1,
		} {
			require.Equal(t, want, e.request(e.connect(unlisted, ""), name).Broker, name)
		}
		require.Nil(t, e.request(e.connect(unlisted, ""), "b2-n1.kafka.test"), "it must not get the broker that holds its port")
		e.requireWarning(`"b2-n1.kafka.test": broker 2`)
	})
}

func TestProxyHeaders(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		InBubble(t, func(t *testing.T) {
			e := newEntrance(t, encrypted)
			for _, tc := range []struct{ from, header, host, warning string }{
				{from: listedProxy, header: headerV1, host: "/203.0.113.7"},
				{from: listedProxy, header: headerV2, host: "/203.0.113.7"},
				{from: listedProxy, header: "PROXY TCP6 2001:db8::7 2001:db8::1 5000 443\r\n", host: "/2001:db8:0:0:0:0:0:7"},
				{from: listedProxy, header: headerLocal, host: "/" + listedProxy},
				{from: listedProxy, header: "PROXY UNKNOWN\r\n", host: "/" + listedProxy},
				{from: unlisted, host: "/" + unlisted},
				{from: unlisted, header: headerV1, warning: "not in --proxy-protocol-from"},
				{from: unlisted, header: headerV2, warning: "not in --proxy-protocol-from"},
				{from: listedProxy, header: headerV2 + headerV1, warning: "not in --proxy-protocol-from"}, // the second is the client's
				{from: listedProxy, warning: "sent no PROXY header"},
				{from: listedProxy, header: "PROXY TCP4 nonsense\r\n", warning: "invalid PROXY header"},
				{from: listedProxy, header: headerV2[:14] + "\xff\xff", warning: "invalid PROXY header"},
			} {
				r := e.request(e.connect(tc.from, tc.header), "other.kafka.test")
				if tc.warning != "" {
					require.Nil(t, r, "%q", tc)
					e.requireWarning(tc.warning)
					continue
				}
				require.NotNil(t, r, "%q", tc)
				require.Equal(t, tc.host, r.Host)
			}
		})
	}
}

func TestSlowProxyHeaders(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		e := newEntrance(t, false)
		for _, header := range []string{headerV1, headerV2} {
			for cut := range len(header) {
				stalled, slow := e.connect(listedProxy, header[:cut]), e.connect(listedProxy, header[:cut])
				e.connect(listedProxy, "").Close() // a health check
				time.Sleep(handshakeTimeout - time.Second)
				io.WriteString(slow, header[cut:])
				time.Sleep(2 * time.Second)
				e.requireWarning("no PROXY header within")
				require.Nil(t, e.request(stalled, ""))
				require.Equal(t, "/203.0.113.7", e.request(slow, "").Host)
				slow.Close()
			}
		}
	})
}

func TestConnectionsAreCountedBehindTheProxy(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		const name, otherClient = "other.kafka.test", "PROXY TCP4 203.0.113.8 192.0.2.1 5000 443\r\n"
		e := newEntrance(t, true)
		e.srv.cfg.Limiter = connlimit.New(connlimit.Limits{Total: 2, PerIP: 1}, prometheus.NewRegistry(), e.srv.log)
		silent := e.connect(listedProxy, headerV1)
		synctest.Wait()
		for range 20 {
			require.Nil(t, e.request(e.connect(listedProxy, headerV2), name))
		}
		require.Len(t, e.logs.TakeAll(), 1)
		served := e.connect(listedProxy, otherClient)
		require.NotNil(t, e.request(served, name))
		require.Nil(t, e.request(e.connect(unlisted, ""), name), "the total is reached")

		silent.Close() // its handshake fails
		served.Close()
		synctest.Wait()
		require.NotNil(t, e.request(e.connect(listedProxy, headerV2), name))
		require.NotNil(t, e.request(e.connect(listedProxy, otherClient), name))
	})
}

func TestConnectionsCountBeforeTheirProxyHeader(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		e := newEntrance(t, true)
		e.srv.cfg.Limiter = connlimit.New(connlimit.Limits{Total: 1, PerIP: 1}, prometheus.NewRegistry(), e.srv.log)
		silent := e.connect(listedProxy, "")
		synctest.Wait()
		require.Nil(t, e.request(e.connect(listedProxy, headerV2), "other.kafka.test"))
		silent.Close()
		synctest.Wait()
		require.NotNil(t, e.request(e.connect(listedProxy, headerV2), "other.kafka.test"))
	})
}

func FuzzProxyHeader(f *testing.F) {
	for _, header := range []string{headerV1, headerV2, headerLocal} {
		f.Add([]byte(header + "request\n"))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		r := bytes.NewReader(input)
		if _, err := proxyheader.Read(r); err != nil {
			return
		}
		length := bytes.IndexByte(input, '\n') + 1
		if bytes.HasPrefix(input, proxyproto.SIGV2) {
			length = 16 + int(input[14])<<8 + int(input[15])
		}
		require.Equal(t, len(input)-length, r.Len(), "the bytes behind the header are the client's")
	})
}

func TestCheckNoticesAnotherTemplate(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		e := newEntrance(t, true)
		cfg := e.srv.dir.cfg
		cfg.Encrypted = true
		cfg.Security = Security(kafka.Security{}.WithDial(func(ctx context.Context, network, addr string) (net.Conn, error) {
			if strings.HasSuffix(addr, ".kafka.test:443") {
				return e.connect(listedProxy, headerV2), nil
			}
			return networkOf(t).dial(ctx, network, addr)
		}))
		for _, f := range Check(t.Context(), cfg, "", zap.NewNop()) {
			require.True(t, f.OK, f.Text)
		}
		cfg.Ports.Template = "broker{broker}.kafka.test:443"
		require.Contains(t, fmt.Sprint(Check(t.Context(), cfg, "", zap.NewNop())), "of broker 1 is a bootstrap address")
	})
}
