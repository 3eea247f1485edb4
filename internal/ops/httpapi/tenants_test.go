package httpapi

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/test/testca"
)

func TestTheLagTokenOpensOnlyLag(t *testing.T) {
	h := Handler(&fakeSource{}, Options{Token: func() string { return "main" }, LagToken: func() string { return "lag" }}, zap.NewNop())
	for _, path := range []string{"/v1/groups/g/lag", "/v1/groups/a%2Fb/lag?topic=t", "/v1/groups/-/lag?group=.."} {
		for token, status := range map[string]int{"main": 200, "lag": 200, "other": 401, "": 401} {
			require.Equal(t, status, do(h, "GET", path, "Authorization", "Bearer "+token).Code, "%s with %q", path, token)
		}
	}
	for _, path := range []string{
		"/metrics", "/v1/groups", "/v1/groups/lag", "/v1/groups/g%2Flag", "/v1/groups/g/lag/../keys", "/v1/groups/g/key?topic=t&key=/lag",
		"/v1/views/lag", "/debug/pprof/lag", "/lag",
	} {
		require.Equal(t, http.StatusUnauthorized, do(h, "GET", path, "Authorization", "Bearer lag").Code, path)
	}
}

func TestClosedKeySearch(t *testing.T) {
	const search = "/v1/groups/g/key?topic=t&key=k"
	var forwarded []string
	h := Handler(&fakeSource{err: ErrUnavailable}, Options{NoKeySearch: true, Forward: func(_ context.Context, target string) (int, []byte, error) {
		forwarded = append(forwarded, target)
		return http.StatusOK, nil, nil
	}}, zap.NewNop())
	for query, status := range map[string]int{"": 403, "&partition=-1": 400, "&partition=": 400, "&partition=0": 200} {
		require.Equal(t, status, do(h, "GET", search+query).Code, query)
	}
	require.Equal(t, []string{search + "&partition=0"}, forwarded, "the leader may have the search open")
}

// serveLocally returns a function that connects to a new server. Its connections give up before the server would close an idle one.
func serveLocally(t *testing.T, opts Options) (connect func() net.Conn) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := Serve(ln, &fakeSource{}, opts, zap.NewNop())
	t.Cleanup(func() { s.Close(t.Context()) })
	return func() net.Conn {
		conn, err := net.Dial("tcp", ln.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(idleTimeout / 2))
		return conn
	}
}

func isReady(conn net.Conn) bool {
	io.WriteString(conn, "GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n")
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
}

func TestHealthChecksWithAProxyHeader(t *testing.T) {
	const local, v1 = "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00", "PROXY TCP4 203.0.113.7 192.0.2.1 5000 443\r\n"
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	files, err := ca.IssueFor("server", "localhost")
	require.NoError(t, err)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	require.NoError(t, err)
	client := ca.Client()
	client.ServerName = "localhost"
	for _, encrypted := range []*tls.Config{nil, {Certificates: []tls.Certificate{pair}}} {
		for network, listed := range map[string]bool{"127.0.0.0/8": true, "192.0.2.0/24": false} {
			connect := serveLocally(t, Options{TLS: encrypted.Clone(), Proxies: []netip.Prefix{netip.MustParsePrefix(network)}})
			for header, want := range map[string]bool{"": true, local: listed, v1: listed, "PROXY TCP4 nonsense\r\n": false} {
				conn := connect()
				io.WriteString(conn, header)
				if encrypted != nil {
					conn = tls.Client(conn, client)
				}
				first := isReady(conn)
				require.Equal(t, want, first && isReady(conn), "%q, listed %v, TLS %v", header, listed, encrypted != nil)
			}
		}
	}
}

func TestLeakedConnectionsDoNotBlockProbes(t *testing.T) {
	connect := serveLocally(t, Options{})
	for i := range 300 {
		require.True(t, isReady(connect()), "connection %d", i)
	}
}
