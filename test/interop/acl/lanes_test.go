package acl

import (
	"encoding/json"
	"errors"
	"os/exec"
	"testing"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
)

// laneCommands runs the commands of lanes as users with various permissions.
func laneCommands(t *testing.T, node *lab.Node) {
	lanes := func(user string, args ...string) (string, error) {
		out, err := exec.CommandContext(t.Context(), node.Bin, append([]string{
			"lanes", "--bootstrap", node.Bootstrap, "--kafka-security-protocol", "SASL_PLAINTEXT", "--kafka-sasl-mechanism", "PLAIN",
			"--kafka-sasl-username", user, "--kafka-sasl-password", user,
		}, args...)...).Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			out = append(out, exit.Stderr...)
		}
		return string(out), err
	}
	modes := func(user string) map[string]string {
		out, err := lanes(user, "list", "--output", "json")
		require.NoError(t, err, out)
		var list laneconfig.Groups
		require.NoError(t, json.Unmarshal([]byte(out), &list))
		all := map[string]string{}
		for _, g := range list.Groups {
			all[g.Group] = g.Mode
		}
		return all
	}
	refusedTo := func(user string, args ...string) {
		out, err := lanes(user, args...)
		require.Error(t, err, user)
		require.Contains(t, out, "the user needs the operation ALTER_CONFIGS on the group", user)
	}
	allowedTo := func(user string, args ...string) {
		out, err := lanes(user, args...)
		require.NoError(t, err, "%s: %s", user, out)
	}

	for _, user := range []string{"nobody", "reader", "deleter", "overseer", "elsewhere"} {
		refusedTo(user, "enable", own)
	}
	refusedTo("configurer", "enable", other)
	require.Empty(t, modes(super))

	allowedTo("configurer", "enable", own)
	allowedTo(super, "enable", other, "--no-merge")
	refusedTo("reader", "disable", own)
	require.Equal(t, map[string]string{own: "on", other: "no-merge"}, modes("overseer"))
	require.Equal(t, map[string]string{own: "on"}, modes("describer"))
	require.Empty(t, modes("nobody"))

	for _, topic := range []string{orders, "t-not-yet"} {
		out, err := lanes("configurer", "enable", own, "--dead-letter-topic", topic)
		require.Error(t, err)
		require.Contains(t, out, "the user needs the operation ALTER_CONFIGS on the topic "+topic)
		allowedTo(super, "enable", own, "--dead-letter-topic", topic)
	}
	allowedTo("configurer", "enable", own, "--force")
	allowedTo("configurer", "enable", own, "--dead-letter-topic", "")
	out, _ := lanes("reader", "check", own)
	require.Contains(t, out, "the user needs the operation DESCRIBE_CONFIGS on the group")
	out, _ = lanes("configurer", "check", own)
	require.Contains(t, out, "Lanes are on")

	allowedTo("configurer", "disable", own)
	allowedTo(super, "disable", other)
	require.Equal(t, map[string]string{own: "off", other: "off"}, modes(super))
}
