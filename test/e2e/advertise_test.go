package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
)

// A data directory in use exempts from no check, and check says so beforehand.
func TestUnspecifiedHostOfADaemonInUse(t *testing.T) {
	t.Parallel()
	args := append([]string{"--data-dir", t.TempDir()}, freePorts(t, 1).args()...)
	d := start(t, append([]string{"dev", "--topics", "t:1"}, args...)...)
	args = lab.WithFlags(args, "--advertise-host", "0.0.0.0")
	r := runCommand(t, nil, append([]string{"check", "--kafka-brokers", upstreamOf(d)}, args...)...)
	require.Equal(t, exitFailed, r.code, r.stdout+r.stderr)
	require.Regexp(t, "WRONG The daemon will not start: .*themselves", r.stdout)

	require.Equal(t, exitOK, d.terminate())
	r = runCommand(t, nil, append([]string{"dev"}, args...)...)
	require.Equal(t, exitUsage, r.code, r.stderr)
	require.Contains(t, r.stderr, "themselves")
}
