package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/test/lab"
)

// Clients on the same machine get through with 0.0.0.0, so a daemon that was run like that goes on.
func TestUnspecifiedHostOfADaemonInUse(t *testing.T) {
	t.Parallel()
	args := append([]string{"--data-dir", t.TempDir()}, freePorts(t, 1).args()...)
	d := start(t, append([]string{"dev", "--topics", "t:1"}, args...)...)
	produce(t, d.Bootstrap, "t", 0, 1)
	require.Equal(t, exitOK, d.terminate())

	args = lab.WithFlags(args, "--advertise-host", "0.0.0.0")
	d = start(t, append([]string{"dev"}, args...)...)
	d.logged("WARN.*themselves.*--advertise-host")
	require.Len(t, consumeGroup(t, d.Bootstrap, "g", "t", 1), 1)
	r := runCommand(t, nil, append([]string{"check", "--kafka-brokers", upstreamOf(d)}, args...)...)
	require.Equal(t, exitFailed, r.code, r.stdout+r.stderr)
	require.Regexp(t, "WRONG .*themselves", r.stdout)
}
