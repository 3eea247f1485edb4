package demo

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// network is a member's dialer. It can be cut, so that the member sends no further byte, like a killed process.
type network struct {
	mu    sync.Mutex
	isCut bool
	conns map[*cuttable]struct{}
}

var errCut = errors.New("the process is dead")

// cuttable is a connection that its network tracks.
type cuttable struct {
	net.Conn
	n *network
}

func newNetwork() *network { return &network{conns: map[*cuttable]struct{}{}} }

// dial is for kgo.Dialer.
func (n *network) dial(ctx context.Context, network, address string) (net.Conn, error) {
	d := net.Dialer{Timeout: 5 * time.Second}
	conn, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isCut {
		_ = conn.Close()
		return nil, errCut
	}
	c := &cuttable{conn, n}
	n.conns[c] = struct{}{}
	return c, nil
}

// cut closes all connections and lets no new one come up.
func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isCut = true
	for c := range n.conns {
		_ = c.Conn.Close()
	}
	clear(n.conns)
}

// Close forgets the connection.
func (c *cuttable) Close() error {
	c.n.mu.Lock()
	delete(c.n.conns, c)
	c.n.mu.Unlock()
	return c.Conn.Close()
}
