package streams

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
)

// An instance is a running process of an application, with its state and its log in a directory of its own.
type instance struct {
	*realkafka.Process
	dir string
}

// pipes are the ends of two pipes that a process gets.
type pipes struct{ in, out *os.File }

// startInstance starts a program. talk is its standard input and output; without them what it prints goes to its log.
func startInstance(program []string, dir string, talk *pipes, args ...string) (*instance, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // The child has its own.
	// Kafka Streams keeps its state where temporary files go, unless it is told another place.
	java := append([]string{"-Djava.io.tmpdir=" + dir, "-Dorg.apache.logging.log4j.level=WARN"}, program[1:]...)
	cmd := exec.Command(program[0], append(java, args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	if talk != nil {
		cmd.Stdin, cmd.Stdout = talk.in, talk.out
	}
	p, err := realkafka.StartProcess(cmd)
	if err != nil {
		return nil, err
	}
	return &instance{p, dir}, nil
}

// running is an error if the process has ended by itself.
func (i *instance) running() error {
	select {
	case <-i.Done():
		text, _ := os.ReadFile(filepath.Join(i.dir, "log"))
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		return fmt.Errorf("the application in %s has ended by itself; its last words: %s", i.dir, strings.Join(lines[max(0, len(lines)-5):], " | "))
	default:
		return nil
	}
}

// stopPatience is how long an application may take to commit and to close its state.
const stopPatience = 30 * time.Second

// stop ends the process as an operator does.
func (i *instance) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopPatience)
	defer cancel()
	return i.Stop(ctx)
}
