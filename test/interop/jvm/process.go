package jvm

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// Options says where a process keeps its files, and how long it may take.
type Options struct {
	// Disk is a directory for its temporary files, where Kafka Streams keeps its state by default. A later process finds what it has left.
	Disk string
	// Log is the file to which its output is appended; by default Disk with .log.
	Log string
	// Patience bounds the wait for an answer.
	Patience time.Duration
}

// A Process is a running program. Tests use it as an [Instance].
type Process struct {
	*realkafka.Process
	options   Options
	questions io.Writer
	waiting   sync.Map // by tag: a chan string for the answer
}

// Start starts the program, which the caller has to end.
func (p Program) Start(o Options, args ...string) (*Process, error) {
	if o.Log == "" {
		o.Log = o.Disk + ".log"
	}
	if err := os.MkdirAll(o.Disk, 0o755); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(o.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	process := &Process{options: o}
	output, stdout := io.Pipe()
	cmd := exec.Command(p[0], slices.Concat(p.With("-Djava.io.tmpdir=" + o.Disk)[1:], args)...)
	cmd.Stdout, cmd.Stderr = stdout, log
	if process.questions, err = cmd.StdinPipe(); err == nil {
		process.Process, err = realkafka.StartProcess(cmd)
	}
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	go process.read(output, log)
	go func() {
		<-process.Done()
		_ = stdout.Close()
	}()
	return process, nil
}

// read passes answers to those who wait for them, and all other lines to the log.
func (p *Process) read(output io.Reader, log *os.File) {
	defer log.Close()
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		tag, answer, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if waiting, ok := p.waiting.LoadAndDelete(tag); ok {
			waiting.(chan string) <- answer
		} else {
			fmt.Fprint(log, line)
		}
		if err != nil {
			return
		}
	}
}

func (p *Process) ask(words []string) (string, error) {
	tag, answer := rand.Text(), make(chan string, 1)
	p.waiting.Store(tag, answer)
	fmt.Fprintln(p.questions, tag, strings.Join(words, " ")) // If this fails, the process has ended.
	select {
	case text := <-answer:
		return text, nil
	case <-p.Done():
		return "", p.Running()
	case <-time.After(p.options.Patience):
		return "", fmt.Errorf("no answer to %q from the process with the log %s", words, p.options.Log)
	}
}

// Running returns an error, with the end of the log, if the process has ended.
func (p *Process) Running() error {
	select {
	case <-p.Done():
		text, _ := os.ReadFile(p.options.Log)
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		last := strings.Join(lines[max(0, len(lines)-5):], " | ")
		return errors.Join(p.Err(), fmt.Errorf("the process with the log %s has ended; its last words: %s", p.options.Log, last))
	default:
		return nil
	}
}

// StopWithin ends the process as an operator does. After the grace period it kills it, and returns an error.
func (p *Process) StopWithin(grace time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	return p.Stop(ctx)
}
