package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/test/lab"
)

// openTerminal returns the operator's end and the program's end of a new pseudo-terminal.
func openTerminal(t *testing.T) (keyboard, terminal *os.File) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { keyboard.Close() })
	require.NoError(t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { terminal.Close() })
	return keyboard, terminal
}

// atTerminal runs a command whose input is a terminal. If it asks a question, the operator types what answer returns.
func (d *node) atTerminal(command string, answer func() string) result {
	d.t.Helper()
	keyboard, terminal := openTerminal(d.t)
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(testContext(d.t), program(d.t), append(strings.Fields(command), "--daemon", d.Bootstrap, "--timeout", lab.Timeout.String())...)
	cmd.Stdin, cmd.Stdout = terminal, &stdout
	screen, err := cmd.StderrPipe()
	require.NoError(d.t, err)
	require.NoError(d.t, cmd.Start())
	for {
		if _, err := io.CopyN(&stderr, screen, 1); err != nil {
			break
		}
		if strings.HasSuffix(stderr.String(), "[y/N] ") {
			fmt.Fprintln(keyboard, answer())
		}
	}
	cmd.Wait()
	return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

func TestLanesEnableAsksAtATerminal(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	requireUnchanged := func() { require.JSONEq(t, `{"groups":[]}`, d.run("lanes", "list", "--output", "json").stdout) }
	typing := func(answer string) func() string {
		return func() string {
			requireUnchanged()
			return answer
		}
	}
	for _, answer := range []string{"", "n"} {
		r := d.atTerminal("lanes enable g", typing(answer))
		require.Equal(t, exitFailed, r.code)
		require.Regexp(t, `(?s)with different keys.*to produce.*outside Kafka.*pauses.*\[y/N\].*nothing has been changed`, r.stderr)
		requireUnchanged()
	}
	r := d.atTerminal("lanes enable g --output json", typing("y"))
	require.JSONEq(t, `{"group":"g","mode":"on","by_setting":false,"members":0,"split_partitions":0,"lanes":0,"repeated":0,"order":"key"}`, r.stdout, r.stderr)

	refuse := func() string { return "n" }
	for _, command := range []string{"lanes enable g --park-after 1m", "lanes enable other --yes"} {
		r = d.atTerminal(command, refuse)
		require.Equal(t, exitOK, r.code, r.stderr)
		require.Contains(t, r.stderr, laneHabits)
	}
	d.says(exitOK, "lanes disable g", "^Lanes are off")
	require.Equal(t, exitFailed, d.atTerminal("lanes enable g", refuse).code)
}
