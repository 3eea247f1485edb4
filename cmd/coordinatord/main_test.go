package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHangupStopsInOrder(t *testing.T) {
	t.Parallel()
	// Under nohup the daemon would inherit that the signal is ignored. A handler is not inherited.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	d := start(t, append([]string{"dev", "--data-dir", t.TempDir()}, freePorts(t, 1).args()...)...)
	signal.Stop(hangups)
	require.NoError(t, d.cmd.Process.Signal(syscall.SIGHUP))
	_ = d.cmd.Process.Signal(syscall.SIGHUP) // a closed terminal sends two; the daemon may be gone already
	require.Equal(t, exitOK, d.exit())
}

func TestHangupUnderNohup(t *testing.T) {
	t.Parallel()
	p := freePorts(t, 1)
	d := prepare(t, append([]string{"dev", "--data-dir", t.TempDir()}, p.args()...)...)
	d.cmd.Path, d.cmd.Args = "/bin/sh", append([]string{"sh", "-c", `trap '' HUP; exec "$0" "$@"`}, d.cmd.Args...)
	d.run()
	require.Eventually(t, func() bool { return d.stdout.String() != "" }, patience, 10*time.Millisecond)
	require.NoError(t, d.cmd.Process.Signal(syscall.SIGHUP))
	produce(t, fmt.Sprintf("127.0.0.1:%d", p.listen), "t", 0, 1)
	require.Equal(t, exitOK, d.terminate())
}
