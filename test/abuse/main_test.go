package abuse

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

// scale multiplies the size of the floods: -scale 10 is for a machine that has nothing else to do.
var scale = flag.Int("scale", 1, "multiply the size of the floods")

// bin is the daemon under test.
var bin string

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "abuse-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if bin, err = lab.Build(context.Background(), dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// target is the daemon under test: a node and its current process.
type target struct {
	*lab.Daemon
	node *lab.Node
}

func startTarget(t *testing.T, o lab.Options) *target {
	t.Helper()
	// The timeouts of a commit and of a cached permission are not the subject of any test here.
	o.Bin, o.Args = bin, append([]string{lab.NoInitialDelay, "--authorization-cache=1h", fmt.Sprint("--offsets.commit.timeout.ms=", lab.Timeout.Milliseconds())}, o.Args...)
	n := lab.StartForTest(t, o).Nodes[0]
	return &target{n.Daemon(), n}
}

// startDev starts `coordinatord dev` with an empty data directory and a topic, steady:8.
func startDev(t *testing.T, args ...string) *target {
	t.Helper()
	return startDevWith(t, "steady:8", args...)
}

// startDevWith starts it with other topics.
func startDevWith(t *testing.T, topics string, args ...string) *target {
	t.Helper()
	return startTarget(t, lab.Options{Mode: lab.Dev, Args: append([]string{"--topics", topics}, args...)})
}

func (g *target) start(t *testing.T) {
	t.Helper()
	require.NoError(t, g.node.Start(t.Context()))
	g.Daemon = g.node.Daemon()
}

// stop ends the daemon, which must exit with status 0 and in time.
func (g *target) stop(t *testing.T) {
	t.Helper()
	require.NoError(t, g.Stop(lab.Timeout))
	require.NotContains(t, g.node.Log.String(), "panic", "in the daemon's log")
}

func (g *target) alive(t *testing.T) {
	t.Helper()
	require.True(t, g.node.Running(), "the daemon has ended: %v", g.Err())
}

// logs waits until a line of the log, after the first from bytes, contains all of the words.
func (g *target) logs(t *testing.T, from int, words ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), lab.Timeout)
	defer cancel()
	require.NoError(t, g.node.Log.Await(ctx, from, words...))
}

// steady is the client that must not notice the abuse: it commits and sends heartbeats for one group.
type steady struct {
	*lab.Steady
	addr string
}

// steadyGroup is the name that lab.StartSteady gives its first group.
const steadyGroup = "steady-0"

func startSteady(t *testing.T, addr string) steady {
	t.Helper()
	s := steady{lab.StartSteady(t.Context(), 1, load.SteadyConfig{
		Group: "steady", Topic: "steady", Partitions: 8, Addrs: []string{addr}, Strict: true, Heartbeat: 16,
		Pace: 10 * time.Millisecond, // its own load must not keep the daemon busy
	}), addr}
	t.Cleanup(func() { _ = s.Stop() })
	_, err := s.Served(t.Context())
	require.NoError(t, err)
	return s
}

// end stops the client after one more commit, so that a stalled request is counted.
func (s steady) end() error {
	_, err := s.Served(context.Background()) // a starved client fails at its request timeout
	return cmp.Or(err, s.Stop())
}

// undisturbed ends the steady client and requires that each of its requests has succeeded.
func (s steady) undisturbed(t *testing.T) {
	t.Helper()
	require.NoError(t, s.end(), "the steady client")
	tally := s.Tally()
	require.NoError(t, s.Verify(t.Context(), s.addr))
	t.Logf("steady: %d commits, the longest pause was %v", tally.Commits, tally.Pause)
}

// command runs the daemon to its end and returns its status and what it wrote to standard error.
func command(t *testing.T, env []string, args ...string) (status int, stderr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), lab.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, bin, args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Dir = t.TempDir()
	var out bytes.Buffer
	cmd.Stderr = &out
	err := cmd.Run()
	require.NoError(t, ctx.Err(), "%v goes on: %s", args, &out)
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		require.NoError(t, err)
	}
	return cmd.ProcessState.ExitCode(), out.String()
}

// copyDir copies a directory of files.
func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	require.NoError(t, os.CopyFS(to, os.DirFS(from)))
	return to
}
