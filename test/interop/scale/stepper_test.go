package scale

import (
	"os/exec"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// maxRuns is how often an operator repeats the command to get past one fault.
const maxRuns = 3

// A stepper runs streams scale from phase to phase.
type stepper struct {
	*testbed.Stepper
	app    *application
	factor int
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
	cmd := exec.Command(testbed.Binary(), a.scaleArgs(s.factor, "--bootstrap", a.Daemons.Bootstrap())...)
	cmd.Stdout = a.Transcript
	s.Stepper = testbed.StartStepper(a.T, "streams scale", cmd, a.note)
}

func (s *stepper) runUntil(holds func() bool) bool { return s.RunUntil(*patience, holds) }

// end lets the command run to its end, and returns how it has ended.
func (s *stepper) end() error {
	s.runUntil(func() bool { return false })
	return s.Err()
}

// runTo leaves the command stopped at the beginning of a phase. A command that fails is run again.
func (s *stepper) runTo(phase scale.Phase) *stepper {
	s.app.T.Helper()
	for run := 1; !s.runUntil(func() bool { return strings.Contains(s.Printed, "phase: "+phase.String()) }); run++ {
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
	require.Less(s.app.T, runs, maxRuns, "the command keeps failing:\n%s", s.Printed)
	s.app.note("command: %v; it is run again", s.Err())
	s.start()
}
