package e2e

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHangupStopsInOrder(t *testing.T) {
	t.Parallel()
	// Under nohup the daemon would inherit that the signal is ignored. A handler is not inherited.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	d := startDev(t)
	signal.Stop(hangups)
	d.signal(syscall.SIGHUP)
	d.signal(syscall.SIGHUP) // a closed terminal sends two
	require.Equal(t, exitOK, d.exit())
}

func TestHangupUnderNohup(t *testing.T) {
	t.Parallel()
	d := newNode(t, append([]string{"dev", "--data-dir", t.TempDir()}, freePorts(t, 1).args()...)...).launch(func(cmd *exec.Cmd) {
		cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `trap '' HUP; exec "$0" "$@"`}, cmd.Args...)
	}).serving()
	d.signal(syscall.SIGHUP)
	produce(t, d.Bootstrap, "t", 0, 1)
	require.Equal(t, exitOK, d.terminate())
}
