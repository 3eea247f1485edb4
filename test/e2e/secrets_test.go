package e2e

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
)

// planted is the secret of TestSecretsAreShownNowhere.
const planted = "Ex7raordinary-5ecret"

// saslKafka runs a fake Kafka that asks for a login.
func saslKafka(t *testing.T, password string) *kfake.Cluster {
	t.Helper()
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "ops", password), kfake.SeedTopics(1, "orders"))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	return kafka
}

// TestSecretsAreShownNowhere gives one secret in every way there is, to a Kafka that takes it and to one that does not, and looks for it in
// all that a daemon shows or keeps.
func TestSecretsAreShownNowhere(t *testing.T) {
	t.Parallel()
	right, wrong := saslKafka(t, planted).ListenAddrs()[0], saslKafka(t, "another").ListenAddrs()[0]
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	server, err := ca.IssueFor("server", "127.0.0.1")
	require.NoError(t, err)
	key, err := os.ReadFile(server.Key)
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(file, []byte(planted+"\n"), 0o600))
	config := filepath.Join(t.TempDir(), "coordinatord.yaml")
	require.NoError(t, os.WriteFile(config, []byte("kafka-sasl-password: "+planted+"\n"), 0o644))

	const mechanism, username = "--kafka-sasl-mechanism", "--kafka-sasl-username"
	for name, tc := range map[string]struct {
		kafka string
		args  []string
		env   string
	}{
		"an argument":          {right, []string{mechanism, "PLAIN", username, "ops", "--kafka-sasl-password", planted}, ""},
		"half an argument":     {right, []string{mechanism, "PLAIN", username, "ops", "--kafka-sasl-password=" + planted}, ""},
		"a variable":           {right, []string{mechanism, "PLAIN", username, "ops"}, "COORDINATORD_KAFKA_SASL_PASSWORD=" + planted},
		"the settings' file":   {right, []string{mechanism, "PLAIN", username, "ops", "--config", config}, ""},
		"a file":               {right, []string{mechanism, "PLAIN", username, "ops", "--kafka-sasl-password-file", file}, ""},
		"refused":              {wrong, []string{mechanism, "PLAIN", username, "ops", "--kafka-sasl-password", planted}, ""},
		"refused, of a file":   {wrong, []string{mechanism, "SCRAM-SHA-512", username, "ops", "--kafka-sasl-password-file", file}, ""},
		"refused token":        {wrong, []string{mechanism, "OAUTHBEARER", "--kafka-sasl-oauth-token", planted}, ""},
		"refused token, given": {wrong, []string{mechanism, "OAUTHBEARER"}, "COORDINATORD_KAFKA_SASL_OAUTH_TOKEN=" + planted},
		"refused token's file": {wrong, []string{mechanism, "OAUTHBEARER", "--kafka-sasl-oauth-token-file", file}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, dir := freePorts(t, 1), t.TempDir()
			args := append([]string{"serve", "--data-dir", dir, "--kafka-brokers", tc.kafka, "--kafka-security-protocol", "SASL_PLAINTEXT"}, p.args()...)
			args = append(args, "--log-level", "debug", "--pprof", "--http-token-file", file, "--http-tls-cert", server.Cert, "--http-tls-key", server.Key)
			d := newNode(t, append(args, tc.args...)...).launch(func(cmd *exec.Cmd) { cmd.Env = append(os.Environ(), strings.Fields(tc.env)...) })
			if tc.kafka == right {
				d.logged("serving.*bootstrap")
				for _, password := range []string{planted, planted + "-wrong"} { // a client's login, which passes through
					login := kgo.SASL(plain.Auth{User: "ops", Pass: password}.AsMechanism())
					client := kafkaClient(t, fmt.Sprintf("127.0.0.1:%d", p.listen), login, kgo.RequestRetries(0))
					require.Equal(t, password == planted, client.Ping(testContext(t)) == nil)
				}
				d.logged("DEBUG")
			} else {
				d.logged("WARN.*cannot reach Kafka")
			}

			shown := make(map[string]string)
			ps, err := exec.CommandContext(t.Context(), "ps", "-ww", "-o", "args=", "-p", fmt.Sprint(d.Daemon().Pid())).Output()
			require.NoError(t, err)
			require.Contains(t, string(ps), mechanism)
			shown["ps"] = string(ps)
			for _, path := range []string{
				"/livez", "/readyz", "/metrics", "/v1/cluster", "/v1/kafka", "/v1/views", "/v1/groups", "/v1/groups/g", "/v1/groups/g/key?topic=orders&key=k",
				"/debug/pprof/cmdline", "/debug/pprof/goroutine?debug=2",
			} {
				body := getSecurely(t, fmt.Sprintf("127.0.0.1:%d", p.http), ca.File, planted, path)
				require.NotEmpty(t, body)
				shown[path] = body
			}
			require.Equal(t, exitOK, d.terminate())
			shown["the log"], shown["standard output"] = d.stderr(), d.stdout()
			require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
				if err != nil || !e.Type().IsRegular() {
					return err
				}
				text, err := os.ReadFile(path)
				shown[path] = string(text)
				return err
			}))
			line := bytes.Split(key, []byte("\n"))[1]
			for where, text := range shown {
				for _, secret := range []string{planted, base64.StdEncoding.EncodeToString([]byte(planted))[:24], string(line)} {
					if strings.Contains(text, secret) {
						t.Errorf("%s is in %s", secret, where)
					}
				}
			}
			if strings.Contains(strings.Join(tc.args, " "), config) {
				require.Regexp(t, "WARN.*OTHERS CAN READ.*"+config, shown["the log"])
			}
		})
	}
}

// TestPasswordIsReadAgain: a password that was changed at Kafka and in its file is used by the next login.
func TestPasswordIsReadAgain(t *testing.T) {
	t.Parallel()
	port := freePort(t)
	run := func(password string) *kfake.Cluster {
		return runKafka(t, port, "kafka", kfake.EnableSASL(), kfake.Superuser("PLAIN", "ops", password))
	}
	kafka := run("old")
	file := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(file, []byte("old"), 0o600))
	d := start(t, append([]string{
		"serve", "--data-dir", t.TempDir(), "--kafka-brokers", fmt.Sprintf("127.0.0.1:%d", port), "--kafka-refresh-interval", "100ms",
		"--kafka-security-protocol", "SASL_PLAINTEXT", "--kafka-sasl-mechanism", "PLAIN", "--kafka-sasl-username", "ops", "--kafka-sasl-password-file", file,
	}, freePorts(t, 1).args()...)...)
	reachable := func(want string) {
		lab.Until(t, func() bool {
			_, body := d.get("/v1/kafka")
			return strings.Contains(body, `"reachable":`+want)
		})
	}
	reachable("true")
	kafka.Close()
	reachable("false")
	require.NoError(t, os.WriteFile(file, []byte("new"), 0o600))
	run("new")
	reachable("true")
}
