package gateway_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/leak"
)

func TestMain(m *testing.M) {
	if spec := os.Getenv(idleClients); spec != "" {
		holdClients(spec)
		return
	}
	leak.VerifyTestMain(m)
}

// startChild runs this test binary with one more environment variable, until the test ends. It returns the first line of the output.
func startChild(t *testing.T, variable string, args ...string) (child *exec.Cmd, stdin io.Closer, line string) {
	t.Helper()
	child = exec.CommandContext(t.Context(), os.Args[0], args...)
	child.Env, child.Stderr = append(os.Environ(), variable), os.Stderr
	stdin, err := child.StdinPipe()
	require.NoError(t, err)
	stdout, err := child.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, child.Start())
	line, err = bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err)
	return child, stdin, line
}
