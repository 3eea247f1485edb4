package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
)

// TestCommandsNameTheMissingLogin: a command without a login says so, where a login is asked for.
func TestCommandsNameTheMissingLogin(t *testing.T) {
	t.Parallel()
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("PLAIN", "u", "p"))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	login := []string{"--kafka-security-protocol", "SASL_PLAINTEXT", "--kafka-sasl-mechanism", "PLAIN", "--kafka-sasl-username", "u", "--kafka-sasl-password", "p"}
	args := append([]string{"serve", "--data-dir", t.TempDir(), "--kafka-brokers", kafka.ListenAddrs()[0]}, freePorts(t, 1).args()...)
	d := start(t, append(args, login...)...)
	for _, command := range [][]string{
		{"groups", "delete", "g"},
		{"groups", "reset-offsets", "g", "--topic", "t", "--to-earliest"},
		{"views", "create", "t.x2", "--of", "t", "--factor", "2"},
		{"views", "delete", "t.x2"},
	} {
		command = append(command, "--bootstrap", d.Bootstrap)
		r := runCommand(t, nil, command...)
		require.Equal(t, exitFailed, r.code, command)
		require.Regexp(t, "requires a SASL login: set --kafka-security-protocol", r.stdout+r.stderr, command)
		r = runCommand(t, nil, append(command, login...)...)
		require.NotContains(t, r.stdout+r.stderr, "login", command)
	}
}
