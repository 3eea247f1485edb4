package lab

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
)

// network proxies all traffic between daemons and can hold it back by pair and direction, like a network that loses packets:
// connections stay open, and the held bytes arrive after heal.
type network struct {
	mu        sync.Mutex
	changed   sync.Cond
	cut       map[[2]int]bool // from, to
	closed    bool
	listeners []net.Listener
	conns     map[net.Conn]struct{}
	wg        sync.WaitGroup
}

func newNetwork() *network {
	n := &network{cut: map[[2]int]bool{}, conns: map[net.Conn]struct{}{}}
	n.changed.L = &n.mu
	return n
}

// proxy returns an address that leads through the network to a node's Raft port.
func (n *network) proxy(id int, raft string) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	n.listeners = append(n.listeners, l)
	n.wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			n.wg.Go(func() { n.carry(c, id, raft) })
		}
	})
	return l.Addr().String(), nil
}

// The first bytes of a connection between daemons, and where they say who dials (package peer).
const (
	helloFrom  = 10
	helloBytes = helloFrom + 8
)

// carry connects a dialling daemon to node id. The hello names the dialler.
func (n *network) carry(from net.Conn, id int, raft string) {
	defer n.own(from)()
	hello := make([]byte, helloBytes)
	if _, err := io.ReadFull(from, hello); err != nil {
		return
	}
	dialler := int(binary.BigEndian.Uint64(hello[helloFrom:]))
	if !n.pass(dialler, id) {
		return
	}
	to, err := net.Dial("tcp", raft)
	if err != nil {
		return
	}
	defer n.own(to)()
	if _, err := to.Write(hello); err != nil {
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() { n.pump(from, to, dialler, id) })
	wg.Go(func() { n.pump(to, from, id, dialler) })
	wg.Wait()
}

// pump copies what one node says to another one until either has ended.
func (n *network) pump(src, dst net.Conn, from, to int) {
	defer src.Close()
	defer dst.Close()
	buf := make([]byte, 64<<10)
	for {
		size, err := src.Read(buf)
		if size > 0 {
			if !n.pass(from, to) {
				return
			}
			if _, err := dst.Write(buf[:size]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// pass waits until the route is open; false: the network is closed.
func (n *network) pass(from, to int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for n.cut[[2]int{from, to}] && !n.closed {
		n.changed.Wait()
	}
	return !n.closed
}

// own closes a connection with the network, or when the returned function is called.
func (n *network) own(c net.Conn) (release func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		_ = c.Close()
	}
	n.conns[c] = struct{}{}
	return func() {
		_ = c.Close()
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.conns, c)
	}
}

// hold cuts the routes from one node to another, in these directions only.
func (n *network) hold(routes ...[2]int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range routes {
		n.cut[w] = true
	}
}

// heal opens all routes.
func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
	n.changed.Broadcast()
}

func (n *network) close() {
	n.mu.Lock()
	n.closed = true
	for c := range n.conns {
		_ = c.Close()
	}
	n.changed.Broadcast()
	n.mu.Unlock()
	for _, l := range n.listeners {
		_ = l.Close()
	}
	n.wg.Wait()
}
