package testbed

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A Stepper runs a command from line to line of its standard error, a pipe for which the kernel stops the writer at each write. So no
// phase that the command announces is too short to be met, and the command needs no hook.
type Stepper struct {
	*Process
	Printed string // on its standard error, so far

	t      *testing.T
	stderr int // the pipe's reading end
	note   func(format string, args ...any)
}

// StartStepper starts a command, which runs up to its first line. Each line is passed to note.
func StartStepper(t *testing.T, name string, cmd *exec.Cmd, note func(format string, args ...any)) *Stepper {
	var pipe [2]int
	require.NoError(t, unix.Pipe2(pipe[:], unix.O_CLOEXEC))
	t.Cleanup(func() { _ = unix.Close(pipe[0]) })
	stderr := os.NewFile(uintptr(pipe[1]), "stderr")
	defer stderr.Close()
	cmd.Stderr = stderr
	s := &Stepper{Process: StartProcess(t, name, cmd), t: t, stderr: pipe[0], note: note}
	for _, control := range [][2]int{{unix.F_SETOWN, s.Pid()}, {unix.F_SETSIG, int(unix.SIGSTOP)}, {unix.F_SETFL, unix.O_ASYNC | unix.O_NONBLOCK}} {
		_, err := unix.FcntlInt(uintptr(s.stderr), control[0], control[1])
		require.NoError(t, err)
	}
	return s
}

// Wake lets the command go on to its next line.
func (s *Stepper) Wake() { require.NoError(s.t, s.Signal(syscall.SIGCONT)) }

// RunUntil lets the command run until a condition holds. It returns false if the command has ended before, and fails the test after patience.
func (s *Stepper) RunUntil(patience time.Duration, holds func() bool) bool {
	s.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		require.True(s.t, time.Now().Before(deadline), "the command is stuck:\n%s", s.Printed)
		status, gone := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Pid()))
		s.read()
		switch {
		case holds():
			return true
		case gone != nil:
			<-s.Done()
			return false
		case bytes.Contains(status, []byte("(stopped)")):
			s.Wake()
		}
	}
}

func (s *Stepper) read() {
	text := make([]byte, 1<<16) // the capacity of a pipe
	if n, _ := unix.Read(s.stderr, text); n > 0 {
		s.Printed += string(text[:n])
		s.note("command: %s", bytes.TrimSpace(text[:n]))
	}
}
