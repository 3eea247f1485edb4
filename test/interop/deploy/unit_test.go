package deploy

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
)

// TestUnit has systemd look at the unit, and the daemon at its command line and configuration.
func TestUnit(t *testing.T) {
	bin, err := lab.Build(t.Context(), t.TempDir())
	require.NoError(t, err)
	text, err := os.ReadFile("../../../deploy/coordinatord.service")
	require.NoError(t, err)
	unit := filepath.Join(t.TempDir(), "coordinatord.service")
	require.NoError(t, os.WriteFile(unit, []byte(strings.Replace(string(text), "/usr/local/bin/coordinatord", bin, 1)), 0o644))
	out, err := exec.CommandContext(t.Context(), "systemd-analyze", "verify", "--man=no", unit).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NotContains(t, string(out), unit)

	command := strings.Fields(regexp.MustCompile(`(?m)^ExecStart=(.*)$`).FindStringSubmatch(string(text))[1])
	require.Equal(t, "serve", command[1])
	settings, err := os.ReadFile("../../../deploy/coordinatord.yaml")
	require.NoError(t, err)
	config := filepath.Join(t.TempDir(), "coordinatord.yaml")
	onLoopback := regexp.MustCompile(`\w+-(\d)\.example\.com`).ReplaceAll(settings, []byte("127.0.9.$1"))
	require.NoError(t, os.WriteFile(config, onLoopback, 0o600))
	args := strings.ReplaceAll(strings.Join(command[2:], " "), "/etc/coordinatord/coordinatord.yaml", config)
	// check takes all that serve takes, and then looks for the hosts, which are not there.
	cmd := exec.CommandContext(t.Context(), bin, append([]string{"check", "--timeout", "1s"}, strings.Fields(args)...)...)
	out, err = cmd.CombinedOutput()
	exit, ok := errors.AsType[*exec.ExitError](err)
	require.True(t, ok, "%v: %s", err, out)
	require.Equal(t, 1, exit.ExitCode(), "2 would be a setting that is wrong: %s", out)
	require.Contains(t, string(out), "127.0.9.1:9092")
}
