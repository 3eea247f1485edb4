package e2e

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
)

// getSecurely returns the body of a response from an HTTP port with TLS and a token.
func getSecurely(t *testing.T, addr, caFile, token, path string) string {
	t.Helper()
	authorities, err := certs.NewAuthorities(caFile, nil)
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(testContext(t), http.MethodGet, "https://"+addr+path, http.NoBody)
	require.NoError(t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: authorities.Pool()}}}
	resp, err := client.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.NotEqual(t, http.StatusUnauthorized, resp.StatusCode)
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(body)
}

// TestHTTPPort: with a token and TLS the HTTP port tells strangers no more than that the daemon is ready, and the commands get in.
func TestHTTPPort(t *testing.T) {
	t.Parallel()
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	server, err := ca.IssueFor("server", "127.0.0.1")
	require.NoError(t, err)
	other, err := ca.Issue("other")
	require.NoError(t, err)
	token, wrong := filepath.Join(t.TempDir(), "token"), filepath.Join(t.TempDir(), "wrong")
	require.NoError(t, os.WriteFile(token, []byte("first\n"), 0o600))
	require.NoError(t, os.WriteFile(wrong, []byte("second"), 0o600))

	p := freePorts(t, 1)
	args := append([]string{"dev", "--data-dir", t.TempDir()}, p.args()...)
	args = append(args, "--http-token-file", token, "--http-tls-cert", server.Cert, "--http-tls-key", server.Key)
	d := start(t, args...)
	at := fmt.Sprintf("127.0.0.1:%d", p.http)
	for name, tc := range map[string]struct {
		args []string
		code int
		want string
	}{
		"by the authority":     {[]string{"status", "--http", at, "--http-token-file", token, "--http-tls-ca", ca.File}, exitOK, "ready: yes"},
		"by the certificate":   {[]string{"status", "--http", fmt.Sprintf("localhost:%d", p.http), "--http-token-file", token, "--http-tls-cert", server.Cert}, exitOK, "ready: yes"},
		"as a probe":           {[]string{"status", "--short", "--http", at, "--http-tls-cert", server.Cert}, exitOK, "ready: yes"},
		"without TLS":          {[]string{"status", "--short", "--http", at}, exitFailed, "requires TLS: set --http-tls-ca"},
		"without a token":      {[]string{"groups", "list", "--http", at, "--http-tls-ca", ca.File}, exitFailed, "responded with status 401: this port requires the token of --http-token-file"},
		"with a wrong token":   {[]string{"groups", "list", "--http", at, "--http-tls-ca", ca.File, "--http-token-file", wrong}, exitFailed, "responded with status 401"},
		"another certificate":  {[]string{"status", "--http", at, "--http-tls-cert", other.Cert}, exitFailed, "the server's certificate is not the one in"},
		"another host":         {[]string{"status", "--http", fmt.Sprintf("localhost:%d", p.http), "--http-tls-ca", ca.File}, exitFailed, "is not trusted"},
		"a token that is away": {[]string{"status", "--http", at, "--http-tls-ca", ca.File, "--http-token-file", token + "x"}, exitUsage, "--http-token-file"},
	} {
		r := runCommand(t, nil, tc.args...)
		require.Equal(t, tc.code, r.code, "%s: %s", name, r.stderr)
		require.Contains(t, r.stdout+r.stderr, tc.want, name)
	}

	metrics := getSecurely(t, at, ca.File, "first", "/metrics")
	require.Contains(t, metrics, `coordinatord_tls_certificate_expiry_timestamp_seconds{file="`+server.Cert+`"}`)

	require.NoError(t, os.WriteFile(token, []byte("second\n"), 0o600))
	lab.Until(t, func() bool {
		return runCommand(t, nil, "groups", "list", "--http", at, "--http-tls-ca", ca.File, "--http-token-file", wrong).code == exitOK
	}, "a new token counts without a restart")
	require.Equal(t, exitOK, d.terminate())
	require.NotContains(t, d.stderr(), "WARN\thttp")
}

// TestHTTPPortOffLoopback: HTTP leaves loopback only with a token, or where the operator says so.
func TestHTTPPortOffLoopback(t *testing.T) {
	t.Parallel()
	p := freePorts(t, 1)
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("t"), 0o600))
	args := append([]string{"dev", "--data-dir", t.TempDir()}, lab.WithFlags(p.args(), "--http", fmt.Sprintf(":%d", p.http))...)
	d := start(t, append(args, "--http-insecure")...)
	require.Equal(t, exitOK, runCommand(t, nil, "groups", "list", "--http", fmt.Sprintf("127.0.0.1:%d", p.http)).code)
	require.Equal(t, exitOK, d.terminate())
	r := runCommand(t, nil, args...)
	require.Equal(t, exitUsage, r.code, r.stderr)
	require.Regexp(t, "--http: .*--http-token-file.*--http-insecure", r.stderr)
	start(t, append(args, "--http-token-file", token)...).logged("WARN.*CLEAR TEXT.*--http-tls-cert")
}

// TestDevOnLoopback: dev serves both addresses of localhost and no other.
func TestDevOnLoopback(t *testing.T) {
	t.Parallel()
	p := freePorts(t, 1)
	d := start(t, append([]string{"dev", "--data-dir", t.TempDir()}, lab.WithFlags(p.args(), "--listen", fmt.Sprintf("localhost:%d", p.listen))...)...)
	hosts := map[string]bool{"127.0.0.1": true, "127.0.0.2": false}
	if ln, err := net.Listen("tcp", "[::1]:0"); err == nil {
		require.NoError(t, ln.Close())
		hosts["::1"] = true
	}
	for host, served := range hosts {
		for _, port := range []int{p.listen, p.first} {
			c, err := net.DialTimeout("tcp", net.JoinHostPort(host, fmt.Sprint(port)), lab.Timeout)
			require.Equal(t, served, err == nil, "%s %d: %v", host, port, err)
			if err == nil {
				require.NoError(t, c.Close())
			}
		}
	}
	require.Equal(t, exitOK, d.terminate())
}
