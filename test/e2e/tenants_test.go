package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBadTenantSettings(t *testing.T) {
	t.Parallel()
	serve, token := serveBeside(t, fmt.Sprint("127.0.0.1:", freePort(t))), writeFile(t, "token")
	for flags, want := range map[string]string{
		"--max.connections=0":                                            "--max.connections: .*at least 1",
		"--max.connections.per.ip=-1":                                    "--max.connections.per.ip: .*at least 1",
		"--http-lag-token-file=" + token:                                 "--http-token-file: .*open to all",
		"--http-lag-token-file=" + token + " --http-token-file=" + token: "must differ",
	} {
		r := runCommand(t, nil, slices.Concat(serve, strings.Fields(flags))...)
		require.NotEqual(t, exitOK, r.code, flags)
		require.Regexp(t, want, r.stderr)
	}
}

func TestHTTPForTenants(t *testing.T) {
	t.Parallel()
	p, token := freePorts(t, 1), writeFile(t, "main")
	start(t, append([]string{
		"dev", "--data-dir", t.TempDir(), "--proxy-protocol-from", "127.0.0.2",
		"--http-token-file", token, "--http-lag-token-file", writeFile(t, "lag"), "--http-key-search=false",
	}, p.args()...)...)
	at := fmt.Sprint("127.0.0.1:", p.http)
	balancer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	for path, status := range map[string]int{"/livez": 200, "/v1/groups/absent/lag": 404, "/v1/groups/absent": 401} {
		conn, err := balancer.DialContext(testContext(t), "tcp", at)
		require.NoError(t, err)
		io.WriteString(conn, "PROXY UNKNOWN\r\nGET "+path+" HTTP/1.0\r\nAuthorization: Bearer lag\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
		require.Equal(t, status, resp.StatusCode, path)
		conn.Close()
	}
	r := runCommand(t, nil, "whois", "--http", at, "--http-token-file", token, "--group", "g", "--topic", "t", "--key", "k")
	require.Contains(t, r.stderr, "give the key's partition")
}

func TestWarningOfARack(t *testing.T) {
	t.Parallel()
	const rack = `No broker is in the rack "us-east-1a".*"krack"`
	p := freePorts(t, 1)
	d := start(t, append([]string{"dev", "--data-dir", t.TempDir(), "--rack", "us-east-1a"}, p.args()...)...)
	d.logged("WARN.*" + rack)
	check := func(rack string) string {
		r := runCommand(t, nil, slices.Concat([]string{"check", "--kafka-brokers", upstreamOf(d), "--rack", rack}, p.args())...)
		require.Equal(t, exitOK, r.code, r.stdout+r.stderr)
		return r.stdout
	}
	require.Regexp(t, "note  "+rack, check("us-east-1a"))
	require.NotContains(t, check("krack"), "No broker")
}
