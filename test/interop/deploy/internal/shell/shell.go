// Package shell runs commands and servers for the tests of the deployment files.
package shell

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
)

// Patience bounds every wait. It is long enough for a busy machine.
const Patience = 3 * time.Minute

// Shell is a working directory, and variables that are added to the test's own.
type Shell struct {
	Dir string
	Env []string
}

// command leaves out the variables that would carry settings into a daemon, an inner make or another git repository.
func (s Shell) command(args []string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = s.Dir
	cmd.Env = append(slices.DeleteFunc(cmd.Environ(), func(kv string) bool {
		return strings.HasPrefix(kv, "COORDINATORD_") || strings.HasPrefix(kv, "MAKE") || strings.HasPrefix(kv, "GIT_")
	}), s.Env...)
	return cmd
}

// Try returns a command's standard output, trimmed. The error has all its output.
func (s Shell) Try(args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := s.command(args)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", args[0], err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// Run is Try for a command that must succeed.
func (s Shell) Run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := s.Try(args...)
	require.NoError(t, err, "%q", args)
	return out
}

// Server is a process that is killed at the end of the test.
type Server struct {
	*realkafka.Process
	// Log is the file with its output.
	Log string
}

// Start starts a server. A failed test shows the end of its output.
func (s Shell) Start(t *testing.T, args ...string) Server {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	cmd := s.command(args)
	cmd.Stdout, cmd.Stderr = log, log
	p, err := realkafka.StartProcess(cmd)
	require.NoError(t, err)
	require.NoError(t, log.Close())
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			text := Read(t, log.Name())
			t.Logf("%s:\n%s", args[0], text[max(0, len(text)-2000):])
		}
	})
	return Server{p, log.Name()}
}

// Await polls until check returns nil. It fails at once if the server ends.
func (s Server) Await(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.After(Patience)
	for err := check(); err != nil; err = check() {
		select {
		case <-s.Done():
			t.Fatalf("the server ended (%v): %v", s.Err(), err)
		case <-deadline:
			t.Fatal(err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// AwaitOutput waits until the server has printed text.
func (s Server) AwaitOutput(t *testing.T, text string) {
	t.Helper()
	s.Await(t, func() error {
		if !strings.Contains(Read(t, s.Log), text) {
			return fmt.Errorf("%q is not in the output", text)
		}
		return nil
	})
}

// Need fails the test, naming all of the programs that are not installed.
func Need(t *testing.T, programs ...string) {
	t.Helper()
	missing := slices.DeleteFunc(programs, func(name string) bool {
		_, err := exec.LookPath(name)
		return err == nil
	})
	if len(missing) > 0 {
		t.Fatalf("not on the PATH: %s; test/interop/deploy/with-tools says where to get them", strings.Join(missing, ", "))
	}
}

// Ports reserves n consecutive ports until the test ends, and returns the first.
func Ports(t *testing.T, n int) int {
	t.Helper()
	ports, err := realkafka.ReservePorts(n)
	require.NoError(t, err)
	t.Cleanup(ports.Release)
	return ports.Numbers[0]
}

// Loopback returns the address of a port of this machine.
func Loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// Read returns the text of a file.
func Read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

// Write writes a file and returns its path. A new file is private.
func Write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
