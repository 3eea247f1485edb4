package e2e

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

func TestAnyAddressNamesTheDaemon(t *testing.T) {
	t.Parallel()
	files := certificates(t)
	cert, key, ca := lab.Flag(files, "--peer-tls-cert"), lab.Flag(files, "--peer-tls-key"), lab.Flag(files, "--peer-tls-ca")
	shared := append([]string{"--http-token-file", writeFile(t, "token"), "--http-tls-cert", cert}, files...)
	for name, tc := range map[string]struct {
		scheme          string
		daemon, command []string
	}{
		"plain": {scheme: "http://"},
		"secured": {
			"https://",
			append([]string{"--tls-cert", cert, "--tls-key", key, "--http-tls-key", key}, shared...),
			append([]string{"--kafka-security-protocol", "SSL", "--kafka-tls-ca", ca}, shared...),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1, 1, tc.daemon...)
			d := c.node(1).launch().serving()
			lab.Until(t, func() bool {
				return runCommand(t, nil, append([]string{"status", "--http", d.HTTP}, tc.command...)...).code == exitOK
			})
			for _, named := range []string{
				"--bootstrap=" + d.Bootstrap, "--http=" + d.HTTP, "--node=" + c.node(1).Raft,
				"--daemon=" + d.Bootstrap, "--daemon=" + d.HTTP, "--daemon=" + c.node(1).Raft, "--daemon=" + tc.scheme + d.HTTP + "/",
			} {
				for want, args := range map[string][]string{
					"ready: yes": {"status", named}, "leader 1, term": {"cluster", "members", named}, "no such group": {"groups", "delete", "g", named},
				} {
					r := runCommand(t, nil, append(args, tc.command...)...)
					require.Contains(t, r.stdout, want, "%v: %s", args, r.stderr)
				}
			}
		})
	}
}

func TestFindingTheDaemon(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	dead := lab.Flag(freePorts(t, 1).args(), "--listen")
	// Another daemon behind a port mapping, whose client port has the same number as that of d.
	mapped := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(httpapi.Addresses{Process: 1, Bootstrap: d.Bootstrap})
	}))
	defer mapped.Close()
	for name, tc := range map[string]struct {
		env, args []string
		want      string
	}{
		"variable":               {[]string{"COORDINATORD_DAEMON=" + d.Bootstrap}, []string{"status"}, "ready: yes"},
		"flag over variable":     {[]string{"COORDINATORD_HTTP=" + dead}, []string{"status", "--bootstrap", d.Bootstrap}, "ready: yes"},
		"variable over file":     {[]string{"COORDINATORD_DAEMON=" + d.Bootstrap}, []string{"status", "--config", writeFile(t, "http: "+dead)}, "ready: yes"},
		"another port's setting": {[]string{"COORDINATORD_BOOTSTRAP=" + dead}, []string{"status", "--config", writeFile(t, "http: "+d.HTTP)}, "ready: yes"},
		"own flag first":         {nil, []string{"status", "--daemon", dead, "--http", d.HTTP}, "ready: yes"},
		"list":                   {nil, []string{"status", "--daemon", dead + "," + d.Bootstrap}, "ready: yes"},
		"nobody":                 {nil, []string{"status", "--daemon", dead}, "cannot connect"},
		"no port":                {nil, []string{"status", "--daemon", "127.0.0.1"}, "host:port"},
		"a broker":               {nil, []string{"groups", "delete", "g", "--daemon", upstreamOf(d)}, "the server is a Kafka broker"},
		"no cluster":             {nil, []string{"cluster", "members", "--daemon", d.Bootstrap}, "not in a cluster"},
		"port mapping":           {nil, []string{"groups", "delete", "g", "--daemon", mapped.URL}, "another daemon listens at " + d.Bootstrap},
		"https":                  {nil, []string{"cluster", "members", "--daemon", "https://" + d.HTTP}, "https needs --http-tls-ca"},
	} {
		r := runCommand(t, tc.env, tc.args...)
		require.Contains(t, r.stdout+r.stderr, tc.want, name)
	}

	told, err := gateway.AskAddresses(t.Context(), d.Bootstrap, gateway.Security{})
	require.NoError(t, err)
	require.NotContains(t, string(told), "127.0.0.1", "no host is told before a login")
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), kafkaClient(t, d.Bootstrap))
	require.NoError(t, err)
	require.Zero(t, versions.UnknownTags.Len(), "other clients are told nothing")
}
