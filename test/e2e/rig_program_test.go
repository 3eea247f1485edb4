package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
)

// The documented exit codes.
const (
	exitOK          = 0
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130
)

var builtProgram string // set by TestMain

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "e2e-")
	if err == nil {
		builtProgram, err = lab.BuildLikeCaller(context.Background(), dir)
	}
	code := 1
	if err == nil {
		code = m.Run()
	} else {
		fmt.Fprintln(os.Stderr, err)
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// listSources reads the program's source directories, so that go test does not report a cached result after a change in them.
var listSources = sync.OnceValue(func() error {
	dirs, err := exec.Command("go", "list", "-deps", "-f", "{{.Dir}}", "../../cmd/coordinatord").Output()
	for dir := range strings.Lines(string(dirs)) {
		if _, err := os.ReadDir(strings.TrimSpace(dir)); err != nil {
			return err
		}
	}
	return err
})

// program returns the path of coordinatord.
func program(t *testing.T) string {
	t.Helper()
	require.NoError(t, listSources())
	return builtProgram
}

// result is the outcome of one command line.
type result struct {
	code           int
	stdout, stderr string
}

// runCommand runs a command line to its end. It inherits no setting, and the default of --timeout is out of the way.
func runCommand(t *testing.T, env []string, args ...string) result {
	t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program(t), args...)
	cmd.Env = slices.Concat(env, []string{"COORDINATORD_TIMEOUT=" + lab.Timeout.String(), "GORACE=atexit_sleep_ms=0"})
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		return result{code: -1, stderr: err.Error()}
	}
	assertNoRace(t, stderr.String())
	return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

func assertNoRace(t *testing.T, stderr string) {
	t.Helper()
	if _, report, found := strings.Cut(stderr, "WARNING: DATA RACE"); found {
		report, _, _ = strings.Cut(report, "==================")
		t.Errorf("coordinatord has a data race:%s", report)
	}
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "coordinatord.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
