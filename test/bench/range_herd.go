package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// herd is range members that are processes of their own.
type herd struct {
	flags   memberFlags
	heard   func(handling) // called for each record that was handled, from several goroutines
	members map[string]*herdMember
}

type herdMember struct {
	*realkafka.Process
	quiet chan struct{} // closed when it says no more
	read  int64         // bytes that it has fetched; valid once quiet is closed
	err   error         // likewise: what it said that has no sense
}

func newHerd(flags memberFlags, heard func(handling)) *herd {
	return &herd{flags: flags, heard: heard, members: map[string]*herdMember{}}
}

// start starts a member with these workers; it is named after the first worker.
func (h *herd) start(workers ...string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	out, in, err := os.Pipe()
	if err != nil {
		return err
	}
	f := h.flags
	f.workers = strings.Join(workers, ",")
	cmd := exec.Command(self, f.args()...)
	cmd.Stdout, cmd.Stderr = in, os.Stderr
	p, err := realkafka.StartProcess(cmd)
	_ = in.Close()
	if err != nil {
		_ = out.Close()
		return err
	}
	m := &herdMember{Process: p, quiet: make(chan struct{})}
	h.members[workers[0]] = m
	go func() {
		defer close(m.quiet)
		defer func() { _ = out.Close() }()
		m.err = m.listen(out, h.heard)
	}()
	return nil
}

func (m *herdMember) listen(out io.Reader, heard func(handling)) error {
	lines := bufio.NewReader(out)
	for {
		line, err := lines.ReadString('\n')
		if errors.Is(err, io.EOF) {
			return nil // a line that was not finished is of a member that was killed
		} else if err != nil {
			return err
		}
		line = strings.TrimSuffix(line, "\n")
		if n, ok := strings.CutPrefix(line, readLine+" "); ok {
			if m.read, err = strconv.ParseInt(n, 10, 64); err != nil {
				return err
			}
			continue
		}
		did, err := readHandling(line)
		if err != nil {
			return err
		}
		heard(did)
	}
}

// anyEnded returns a channel that is closed when any member has ended.
func (h *herd) anyEnded() <-chan struct{} {
	ended := make(chan struct{})
	once := sync.OnceFunc(func() { close(ended) })
	for _, m := range h.members {
		go func() {
			<-m.Done()
			once()
		}()
	}
	return ended
}

// cpu returns the processor time that the members have used so far.
func (h *herd) cpu() (total time.Duration, err error) {
	for _, m := range h.members {
		used, err := (&lab.Daemon{Process: m.Process}).CPU()
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}

// end sends a signal to a member that ends it. Nobody waits for that.
func (h *herd) end(name string, sig syscall.Signal) error { return h.members[name].Signal(sig) }

// ended waits for a member that was sent a signal, and returns how many bytes it has fetched. One that was told to leave must
// have done so in good order.
func (h *herd) ended(ctx context.Context, name string, sig syscall.Signal) (read int64, err error) {
	m := h.members[name]
	for _, c := range []<-chan struct{}{m.Done(), m.quiet} {
		select {
		case <-c:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	if m.err != nil {
		return 0, m.err
	}
	if err := m.Err(); err != nil && sig != syscall.SIGKILL {
		return 0, fmt.Errorf("%s did not leave in good order: %w", name, err)
	}
	return m.read, nil
}

// leave lets all members leave, and returns how many bytes they have fetched.
func (h *herd) leave(ctx context.Context) (read int64, err error) {
	for name := range h.members {
		if err := h.end(name, syscall.SIGTERM); err != nil {
			return 0, err
		}
	}
	for name := range h.members {
		n, err := h.ended(ctx, name, syscall.SIGTERM)
		if err != nil {
			return 0, err
		}
		read += n
	}
	return read, nil
}

// close kills the running members.
func (h *herd) close() {
	for _, m := range h.members {
		m.Kill()
		<-m.quiet
	}
}
