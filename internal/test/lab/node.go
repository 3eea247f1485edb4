package lab

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// stopTimeout bounds the orderly stop of a node.
const stopTimeout = 30 * time.Second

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

// Start starts the node and returns once it serves.
func (n *Node) Start(ctx context.Context) error {
	if n.Running() {
		return fmt.Errorf("node %d runs already", n.ID)
	}
	d, err := n.Server.Start(ctx)
	if err != nil {
		return fmt.Errorf("node %d: %w; its log ends with\n%s", n.ID, err, n.Log.Tail(10))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.daemon, n.hangs = d, false
	return nil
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
	if err := n.Daemon().Stop(stopTimeout); err != nil {
		return fmt.Errorf("node %d: %w; its log ends with\n%s", n.ID, err, n.Log.Tail(10))
	}
	return nil
}
