package e2e

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
)

// TestTLSForClients: a client, a command and check reach a daemon with TLS, and a client without it does not.
func TestTLSForClients(t *testing.T) {
	t.Parallel()
	a, err := testca.New(t.TempDir())
	require.NoError(t, err)
	server, err := a.IssueFor("server", "127.0.0.1")
	require.NoError(t, err)
	args := append([]string{"--data-dir", t.TempDir(), "--tls-cert", server.Cert, "--tls-key", server.Key}, freePorts(t, 1).args()...)
	d := start(t, append([]string{"dev", "--topics", "orders:2"}, args...)...)

	client := kafkaClient(t, d.Bootstrap, kgo.DialTLSConfig(a.Client()), kgo.DefaultProduceTopic("orders"))
	require.NoError(t, client.ProduceSync(testContext(t), kgo.StringRecord("x")).FirstErr())
	require.Error(t, kafkaClient(t, d.Bootstrap, kgo.RequestRetries(0)).Ping(testContext(t)))
	d.logged("WARN.*speaks plaintext.*security.protocol")

	r := runCommand(t, nil, "groups", "delete", "g", "--bootstrap", d.Bootstrap)
	require.Regexp(t, "--kafka-security-protocol", r.stderr)
	r = runCommand(t, nil, "views", "create", "orders.x2", "--of", "orders", "--factor", "2", "--bootstrap", d.Bootstrap, "--kafka-security-protocol", "SSL", "--kafka-tls-ca", a.File)
	require.Equal(t, exitOK, r.code, r.stderr)
	r = runCommand(t, nil, append([]string{"check", "--kafka-brokers", upstreamOf(d)}, args...)...)
	require.Equal(t, exitOK, r.code, r.stdout+r.stderr)
	r = runCommand(t, nil, append([]string{"check", "--kafka-brokers", upstreamOf(d)}, lab.WithFlags(args, "--advertise-host", "localhost")...)...)
	require.Regexp(t, "WRONG .*certificate that clients refuse", r.stdout)
	_, metrics := d.get("/metrics")
	require.Contains(t, metrics, "coordinatord_tls_certificate_expiry_timestamp_seconds{file=")
}

func TestCheckWhereClientsNeedCertificates(t *testing.T) {
	t.Parallel()
	own, foreign := certificates(t), certificates(t)
	pair := func(prefix string, files []string) []string {
		return []string{prefix + "-cert", lab.Flag(files, "--peer-tls-cert"), prefix + "-key", lab.Flag(files, "--peer-tls-key")}
	}
	args := slices.Concat(freePorts(t, 1).args(), pair("--tls", own),
		[]string{"--data-dir", t.TempDir(), "--tls-client-auth", "required", "--tls-client-ca", lab.Flag(own, "--peer-tls-ca")})
	d := start(t, append([]string{"dev"}, args...)...)
	for _, tc := range []struct {
		flags []string
		code  int
		want  string
	}{
		{nil, exitOK, "ok .*shows the daemon's certificate.*--check-tls-cert"},
		{pair("--check-tls", own), exitOK, "ok .*broker 0 leads to the daemon"},
		{pair("--check-tls", foreign), exitFailed, "WRONG .*certificate"},
		{pair("--tls", foreign), exitFailed, "WRONG .*asks for a client certificate"},
		{pair("--check-tls", own)[:2], exitUsage, "--check-tls-key"},
	} {
		r := runCommand(t, nil, slices.Concat([]string{"check", "--kafka-brokers", upstreamOf(d)}, args, tc.flags)...)
		require.Regexp(t, tc.want, r.stdout+r.stderr)
		require.Equal(t, tc.code, r.code, r.stdout)
	}
}
