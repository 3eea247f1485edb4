package bubble

import (
	"context"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Network is TCP in memory. Unlike net.Pipe, its connections are buffered and can be half closed, and an address without a listener
// refuses with ECONNREFUSED. The zero value is ready for use within one bubble.
type Network struct {
	// Latency delays all bytes, in each direction. Without it, clients that send in a loop keep virtual time from advancing.
	Latency time.Duration

	mu        sync.Mutex
	listeners map[address]*listener
	ports     int // assigned so far
}

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// assignPort returns a new address on a host. The caller holds mu.
func (n *Network) assignPort(host string) address {
	const firstPort = 32768
	n.ports++
	return address(net.JoinHostPort(host, strconv.Itoa(firstPort+n.ports)))
}

// Listen is net.ListenConfig.Listen. Hosts are compared as text; port 0 selects a free port.
func (n *Network) Listen(_ context.Context, _, addr string) (net.Listener, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{network: n, addr: address(addr)}
	l.changed.L = &n.mu
	if port == "0" {
		l.addr = n.assignPort(host)
	}
	if n.listeners[l.addr] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: l.addr, Err: syscall.EADDRINUSE}
	}
	if n.listeners == nil {
		n.listeners = map[address]*listener{}
	}
	n.listeners[l.addr] = l
	return l, nil
}

// DialContext is net.Dialer.DialContext. It does not wait for Accept.
func (n *Network) DialContext(ctx context.Context, _, addr string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address(addr)]
	if l == nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: address(addr), Err: syscall.ECONNREFUSED}
	}
	client, server := connect(n.assignPort("127.0.0.1"), l.addr, n.Latency)
	l.backlog = append(l.backlog, server)
	l.changed.Signal()
	return client, nil
}

// listener's fields are guarded by the network's mutex.
type listener struct {
	network *Network
	addr    address
	changed sync.Cond
	backlog []*Conn
	closed  bool
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	for len(l.backlog) == 0 {
		if l.closed {
			return nil, net.ErrClosed
		}
		l.changed.Wait()
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	delete(l.network.listeners, l.addr)
	for _, c := range l.backlog {
		_ = c.Close()
	}
	l.backlog, l.closed = nil, true
	l.changed.Broadcast()
	return nil
}
