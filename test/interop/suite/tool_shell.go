package suite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// toolShell is a JVM that runs tools, see drivers/java/Tools.java.
type toolShell struct {
	proc *realkafka.Process
	in   io.WriteCloser
	out  *bufio.Reader
	read *os.File
}

func startShell(ctx context.Context) (*toolShell, error) {
	root, err := realkafka.RepoDir()
	if err != nil {
		return nil, err
	}
	cache, err := realkafka.CacheDir()
	if err != nil {
		return nil, err
	}
	i := installer{cache: cache, drivers: filepath.Join(root, "test", "interop", "drivers")}
	program, err := i.compile(ctx, "tools", "Tools", "Tools.java")
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(program[0], program[1:]...)
	cmd.Stderr = io.Discard // Logging frameworks; what tools print there is captured.
	childIn, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	out, childOut, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, childIn.Close(), in.Close())
	}
	cmd.Stdin, cmd.Stdout = childIn, childOut
	proc, err := realkafka.StartProcess(cmd)
	_, _ = childIn.Close(), childOut.Close()
	if err != nil {
		return nil, errors.Join(err, in.Close(), out.Close())
	}
	return &toolShell{proc, in, bufio.NewReader(out), out}, nil
}

// maxOutput bounds what one tool may print, in bytes.
const maxOutput = 16 << 20

func (s *toolShell) run(ctx context.Context, class string, args ...string) (string, error) {
	if slices.ContainsFunc(args, func(a string) bool { return strings.ContainsAny(a, "\t\n") }) {
		return "", fmt.Errorf("an argument of %q has a tab or a line break", args)
	}
	deadline := time.Now().Add(stepTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	if err := s.read.SetReadDeadline(deadline); err != nil {
		return "", err
	}
	if _, err := io.WriteString(s.in, strings.Join(append([]string{class}, args...), "\t")+"\n"); err != nil {
		return "", err
	}
	head, err := s.out.ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("no answer of %s: %w", class, err)
	}
	var status, size int
	if _, err := fmt.Sscanf(head, "%d %d\n", &status, &size); err != nil || size < 0 || size > maxOutput {
		return "", fmt.Errorf("the tools answer %q", head)
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(s.out, text); err != nil {
		return "", err
	}
	return fmt.Sprintf("%s\nexit status %d\n", text, status), nil
}

func (s *toolShell) close() {
	s.proc.Kill()
	_, _ = s.in.Close(), s.read.Close()
}
