package main

import (
	"bytes"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/testca"
)

// TestCommandsReadPEMAsTheDaemonDoes gives them one file with a byte order mark, the CA first, and a key.
func TestCommandsReadPEMAsTheDaemonDoes(t *testing.T) {
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	files, err := ca.IssueFor("daemon", "127.0.0.1")
	require.NoError(t, err)
	text := []byte("\ufeff")
	for _, path := range []string{ca.File, files.Cert, files.Key} {
		b, err := os.ReadFile(path)
		require.NoError(t, err)
		text = append(text, b...)
	}
	all := filepath.Join(t.TempDir(), "all.pem")
	require.NoError(t, os.WriteFile(all, text, 0o600))

	var reached atomic.Bool
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Store(true) }))
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	require.NoError(t, err)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	server.StartTLS()
	defer server.Close()

	for flag, warns := range map[string]bool{"--http-tls-ca": true, "--http-tls-cert": false} {
		var stdout, stderr bytes.Buffer
		run(t.Context(), []string{"status", "--http", server.Listener.Addr().String(), flag, all}, nil, &stdout, &stderr)
		require.True(t, reached.Swap(false), "%s: %s", flag, &stderr)
		require.Equal(t, warns, bytes.Contains(stderr.Bytes(), []byte("PRIVATE KEY is not used")), "%s: %s", flag, &stderr)
	}
}
