package peer

import (
	"context"
	"errors"
	"io"
	"sync"
	"syscall"
	"time"
)

const (
	probeTimeout = 2 * time.Second
	// A dying process can reset the open connection, and then a new one that its port had still accepted.
	probeAttempts = 3
)

// Echo responds to the pings of a [Probe]; it is the handler for connections of kind Ping.
func Echo(c *Conn) {
	defer func() { _ = c.Close() }()
	_, _ = io.CopyBuffer(c, c, make([]byte, 1)) // the other node sees any failure
}

// Probe finds out on demand whether another node's process has ended. Concurrent callers share a ping.
type Probe struct {
	port  *Port
	node  uint64
	addrs func() []string
	wake  chan struct{} // capacity 1
	conn  *Conn         // owned by Run

	mu        sync.Mutex
	next      chan struct{} // closed when the next ping to begin has ended
	silent    bool          // a ping has outlasted a caller, and the node has neither responded nor refused since
	refusedAt time.Time
}

// Probe returns a probe of the node whose peer port is at one of addrs. The caller must call Run.
func (p *Port) Probe(node uint64, addrs func() []string) *Probe {
	return &Probe{port: p, node: node, addrs: addrs, wake: make(chan struct{}, 1), next: make(chan struct{})}
}

// Refused returns since when all addresses of the node refuse connections, or the zero time. It waits for a ping that begins after the
// call, because a killed process closes its sockets one by one, and a client may notice before this node does.
// If ctx ends first, the node is treated as unresponsive, and later calls do not wait until it responds or refuses.
func (p *Probe) Refused(ctx context.Context) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
	if done := p.next; !p.silent {
		p.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
		}
		p.mu.Lock()
		select {
		case <-done:
		default:
			p.silent = true
		}
	}
	return p.refusedAt
}

// Run sends the pings until ctx ends.
func (p *Probe) Run(ctx context.Context) {
	defer p.disconnect()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		}
		p.mu.Lock()
		done := p.next
		p.next = make(chan struct{})
		p.mu.Unlock()

		responded, refused := p.ping(ctx)

		p.mu.Lock()
		p.silent = p.silent && !responded && !refused
		if !refused {
			p.refusedAt = time.Time{}
		} else if p.refusedAt.IsZero() {
			p.refusedAt = time.Now()
		}
		close(done)
		p.mu.Unlock()
	}
}

func (p *Probe) ping(ctx context.Context) (responded, refused bool) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for range probeAttempts {
		if p.conn == nil && p.connect(ctx) {
			return false, true
		}
		if p.conn != nil && roundTrip(ctx, p.conn) == nil {
			return true, false
		}
		p.disconnect()
	}
	return false, false
}

func (p *Probe) connect(ctx context.Context) (refused bool) {
	addrs := p.addrs()
	refused = len(addrs) > 0
	for _, addr := range addrs {
		var err error
		p.conn, err = p.port.Dial(ctx, Ping, addr, p.node)
		if err == nil {
			return false
		}
		refused = refused && errors.Is(err, syscall.ECONNREFUSED)
	}
	return refused
}

func (p *Probe) disconnect() {
	if p.conn != nil {
		_ = p.conn.Close()
		p.conn = nil
	}
}

func roundTrip(ctx context.Context, c *Conn) error {
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })()
	var b [1]byte
	if _, err := c.Write(b[:]); err != nil {
		return err
	}
	_, err := io.ReadFull(c, b[:])
	return err
}
