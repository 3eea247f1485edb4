package lab

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// Node is one daemon of a cluster. One goroutine at a time may start, hang and end it; others may look at it meanwhile.
type Node struct {
	*Server
	ID  int
	Dir string // its data directory
	Log *Log

	mu     sync.Mutex
	daemon *Daemon
	hangs  bool
}

// NewNodeForTest returns a node with a command line of the test's own, outside any cluster. It is not started, and ends with the test.
func NewNodeForTest(t testing.TB, bin string, args ...string) *Node {
	t.Helper()
	log, err := createLog(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{Server: &Server{Bin: bin, log: log}, ID: 1, Dir: Flag(args, "--data-dir"), Log: log}
	n.SetArgs(args)
	t.Cleanup(func() {
		n.Kill()
		if t.Failed() {
			t.Logf("the end of the log of %v:\n%s", n.Args, log.Tail(60))
		}
		_ = log.file.Close()
	})
	return n
}

// Start starts the node and returns once it serves.
func (n *Node) Start(ctx context.Context) error {
	if n.Running() {
		return fmt.Errorf("node %d runs already", n.ID)
	}
	d, err := n.Server.Start(ctx)
	if err != nil {
		return fmt.Errorf("node %d: %w; its log ends with\n%s", n.ID, err, n.Log.Tail(10))
	}
	n.setDaemon(d)
	return nil
}

// Launch starts the node without waiting for anything. Each function may change the command first.
func (n *Node) Launch(changes ...func(*exec.Cmd)) error {
	if n.Running() {
		return fmt.Errorf("node %d runs already", n.ID)
	}
	cmd := exec.Command(n.Bin, n.Args...)
	cmd.Stderr = n.Log
	for _, change := range changes {
		change(cmd)
	}
	d, err := launch(cmd)
	if err == nil {
		n.setDaemon(d)
	}
	return err
}

func (n *Node) setDaemon(d *Daemon) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.daemon, n.hangs = d, false
}

// Ready waits until /readyz reports the node as ready: it reaches Kafka and knows a leader.
func (n *Node) Ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return poll(ctx, func() error {
		_, err := get(ctx, http.DefaultClient, n.HTTP, "/readyz")
		return err
	})
}

// Daemon is the process that was started last, nil if none was.
func (n *Node) Daemon() *Daemon {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.daemon
}

// Running tells whether the process is there; a hanging one is.
func (n *Node) Running() bool {
	d := n.Daemon()
	if d == nil {
		return false
	}
	select {
	case <-d.Done():
		return false
	default:
		return true
	}
}

func (n *Node) answers() bool {
	n.mu.Lock()
	hangs := n.hangs
	n.mu.Unlock()
	return !hangs && n.Running()
}

// Hang stops the process as SIGSTOP does: its connections stay open, and nothing answers.
func (n *Node) Hang() error { return n.hang(true, (*Daemon).Hang) }

// Wake ends what Hang began.
func (n *Node) Wake() error { return n.hang(false, (*Daemon).Wake) }

func (n *Node) hang(hangs bool, signal func(*Daemon) error) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hangs = hangs
	return signal(n.daemon)
}

// Kill ends the node with SIGKILL.
func (n *Node) Kill() {
	if d := n.Daemon(); d != nil {
		d.Kill()
	}
}

// Stop ends the node with SIGTERM. It is an error if it does not exit with 0; one that does not run is left alone.
func (n *Node) Stop() error {
	if !n.Running() {
		return nil
	}
	if err := n.Daemon().Stop(Timeout); err != nil {
		return fmt.Errorf("node %d: %w; its log ends with\n%s", n.ID, err, n.Log.Tail(10))
	}
	return nil
}
