package jvm

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// An Instance is a process whose errors fail a test.
type Instance struct {
	*Process
	t *testing.T
}

// Run starts the program, which is killed at the end of the test.
func (p Program) Run(t *testing.T, o Options, args ...string) Instance {
	t.Helper()
	process, err := p.Start(o, args...)
	require.NoError(t, err)
	t.Cleanup(process.Kill)
	return Instance{process, t}
}

// For returns the same process for a subtest, which then gets the failures of its own questions.
func (i Instance) For(t *testing.T) Instance { return Instance{i.Process, t} }

// Ask returns the answer to a question. It also works while the test is cleaned up.
func (i Instance) Ask(words ...string) string {
	i.t.Helper()
	answer, err := i.ask(words)
	require.NoError(i.t, err)
	return answer
}

// AskList returns the words of the answer.
func (i Instance) AskList(words ...string) []string {
	i.t.Helper()
	return strings.Fields(i.Ask(words...))
}

// Log returns the log so far, with what earlier processes have written to that file.
func (i Instance) Log() string {
	i.t.Helper()
	text, err := os.ReadFile(i.options.Log)
	require.NoError(i.t, err)
	return string(text)
}
