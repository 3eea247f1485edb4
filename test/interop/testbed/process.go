package testbed

import (
	"bytes"
	"io"
	"os/exec"
	"sync"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
)

// Output collects what a process prints. It may be read meanwhile.
type Output struct {
	mu   sync.Mutex
	text []byte
}

func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = append(o.text, p...)
	return len(p), nil
}

func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.text)
}

// Lines returns a writer that calls handle with each whole line, without its newline.
func Lines(handle func(line []byte)) io.Writer { return &lineWriter{handle: handle} }

type lineWriter struct {
	handle func([]byte)
	rest   []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	for w.rest = append(w.rest, p...); ; {
		line, rest, whole := bytes.Cut(w.rest, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		w.rest = rest
		w.handle(line)
	}
}

// A Process is a client that ends with its test. A failed test prints the end of its standard error.
type Process struct {
	*realkafka.Process
	Stderr Output
}

// StartProcess starts a command. Unless the command has writers for them, its standard error is collected, and its standard output with it.
func StartProcess(t *testing.T, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	p := new(Process)
	if cmd.Stderr == nil {
		cmd.Stderr = &p.Stderr
	}
	if cmd.Stdout == nil {
		cmd.Stdout = cmd.Stderr
	}
	var err error
	p.Process, err = realkafka.StartProcess(cmd)
	require.NoError(t, err)
	t.Cleanup(func() {
		p.Kill()
		if text := p.Stderr.String(); t.Failed() && text != "" {
			t.Logf("the end of the standard error of %s:\n%s", name, text[max(0, len(text)-4000):])
		}
	})
	return p
}
