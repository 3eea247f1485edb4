package scale

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

// maxRuns is how often an operator repeats the command to get past one fault.
const maxRuns = 3

// A stepper runs streams scale from phase to phase. The command announces each phase on its standard error, a pipe for which the kernel
// stops the writer at each write. So no phase is too short to be met, and the command needs no hook.
type stepper struct {
	*testbed.Process
	app     *application
	factor  int
	stderr  int // the pipe's reading end
	printed string
}

func (a *application) stepper(factor int) *stepper {
	s := &stepper{app: a, factor: factor}
	s.start()
	return s
}

// phases returns the phases of a scaling of the running application.
func (a *application) phases() []scale.Phase {
	paused := []scale.Phase{scale.Draining, scale.Cut, scale.Copied, scale.Shown}
	if a.client == streamsProtocol {
		return append([]scale.Phase{scale.Copying, scale.Warming}, paused...)
	}
	return append([]scale.Phase{scale.Copying}, paused...)
}

func (s *stepper) start() {
	a := s.app
	var pipe [2]int
	require.NoError(a.T, unix.Pipe2(pipe[:], unix.O_CLOEXEC))
	a.T.Cleanup(func() { unix.Close(pipe[0]) })
	stderr := os.NewFile(uintptr(pipe[1]), "stderr")
	defer stderr.Close()
	cmd := exec.Command(testbed.Binary(), a.scaleArgs(s.factor, "--bootstrap", a.Daemons.Bootstrap())...)
	cmd.Stdout, cmd.Stderr = a.logFile("commands"), stderr
	s.Process = testbed.StartProcess(a.T, "streams scale", cmd)
	s.stderr = pipe[0]
	s.printed = ""
	for _, control := range [][2]int{{unix.F_SETOWN, s.Pid()}, {unix.F_SETSIG, int(unix.SIGSTOP)}, {unix.F_SETFL, unix.O_ASYNC | unix.O_NONBLOCK}} {
		_, err := unix.FcntlInt(uintptr(s.stderr), control[0], control[1])
		require.NoError(a.T, err)
	}
}

// wake lets the command go on to its next line.
func (s *stepper) wake() { require.NoError(s.app.T, s.Signal(syscall.SIGCONT)) }

// runUntil lets the command run until a condition holds. It returns false if the command has ended before.
func (s *stepper) runUntil(holds func() bool) bool {
	t := s.app.T
	t.Helper()
	for deadline := time.Now().Add(*patience); ; time.Sleep(10 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "the command is stuck:\n%s", s.printed)
		status, gone := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Pid()))
		s.read()
		switch {
		case holds():
			return true
		case gone != nil:
			<-s.Done()
			return false
		case bytes.Contains(status, []byte("(stopped)")):
			s.wake()
		}
	}
}

func (s *stepper) read() {
	text := make([]byte, 1<<16) // the capacity of a pipe
	if n, _ := unix.Read(s.stderr, text); n > 0 {
		s.printed += string(text[:n])
		s.app.note("command: %s", bytes.TrimSpace(text[:n]))
	}
}

// end lets the command run to its end, and returns how it has ended.
func (s *stepper) end() error {
	s.runUntil(func() bool { return false })
	return s.Err()
}

// runTo leaves the command stopped at the beginning of a phase. A command that fails is run again.
func (s *stepper) runTo(phase scale.Phase) *stepper {
	s.app.T.Helper()
	for run := 1; !s.runUntil(func() bool { return strings.Contains(s.printed, "phase: "+phase.String()) }); run++ {
		require.Error(s.app.T, s.Err(), "the command has ended without the phase %s", phase)
		s.again(run)
	}
	return s
}

// finish runs the command until it succeeds.
func (s *stepper) finish() {
	s.app.T.Helper()
	for run := 1; s.end() != nil; run++ {
		s.again(run)
	}
}

func (s *stepper) again(runs int) {
	s.app.T.Helper()
	require.Less(s.app.T, runs, maxRuns, "the command keeps failing:\n%s", s.printed)
	s.app.note("command: %v; it is run again", s.Err())
	s.start()
}
