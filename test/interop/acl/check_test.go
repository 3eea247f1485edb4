package acl

import (
	"os/exec"
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
)

// checkVerdicts runs check as if users with various permissions were the daemon's own.
func checkVerdicts(t *testing.T, node *lab.Node) {
	for user, want := range map[string]string{
		"reader":    `Lanes: yes.*\n.*Views: yes.*\n.*Moving groups: yes`,
		"topiconly": `Lanes: yes.*\n.*Views: yes.*\nnote +Moving groups: no; the daemon's user lacks READ on the group ` + own,
		"barred":    `Lanes: partly.*` + payments + `.*\n.*Views: partly.*\n.*Moving groups: no`,
		"describer": `Lanes: no.*` + orders + `.*\n.*Views: no.*\n.*Moving groups: no.*READ on the group.*` + orders,
		"grouponly": `Lanes: unknown.*\n.*Views: unknown.*\n.*Moving groups: unknown`,
	} {
		args := lab.WithFlags(slices.Concat(node.Args[1:], []string{"--adopt-offsets=auto", "--coordinate-groups="}), "--kafka-sasl-username", user, "--kafka-sasl-password", user, "--check-group", own, "--transaction-version", "0")
		out, err := exec.CommandContext(t.Context(), node.Bin, append([]string{"check"}, args...)...).CombinedOutput()
		require.Error(t, err, "%s: %s", user, out)
		require.Contains(t, string(out), "WRONG The daemon will not start: the daemon cannot read Kafka's ACLs", user)
		require.Regexp(t, `\n1 of \d+ wrong`, string(out), user)
		require.Regexp(t, want, string(out), user)
	}
}
