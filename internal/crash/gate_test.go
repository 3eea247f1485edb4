package crash

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// A gate stands before the brokers of a stand-in, and holds back the requests of chosen processes as a network would that drops their
// packets: connections stay open, and nothing answers.
type gate struct {
	mu      sync.Mutex
	changed sync.Cond
	brokers int32
	held    map[int32][]int // process ids by broker
}

func newGate() *gate {
	g := &gate{held: map[int32][]int{}}
	g.changed.L = &g.mu
	return g
}

// hold replaces the processes that are cut off from a broker.
func (g *gate) hold(broker int32, pids ...int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.held[broker] = pids
	g.changed.Broadcast()
}

// listen is for kfake.ListenFn, which calls it in the order of the broker ids.
func (g *gate) listen(network, addr string) (net.Listener, error) {
	l, err := net.Listen(network, addr)
	g.brokers++
	return &gatedListener{l, g, g.brokers - 1}, err
}

type gatedListener struct {
	net.Listener
	gate   *gate
	broker int32
}

func (l *gatedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return &gatedConn{Conn: c, at: l, from: map[int]bool{}}, err
}

type gatedConn struct {
	net.Conn
	at   *gatedListener
	from map[int]bool // by process id: whether the process has the other end
}

func (c *gatedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	g := c.at.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	for err == nil && c.isHeld() {
		g.changed.Wait()
	}
	return n, err
}

func (c *gatedConn) isHeld() bool {
	for _, pid := range c.at.gate.held[c.at.broker] {
		if _, known := c.from[pid]; !known {
			c.from[pid] = dialled(pid, c.Conn)
		}
		if c.from[pid] {
			return true
		}
	}
	return false
}

// dialled tells whether a process has the other end of an accepted loopback connection. All daemons have the same address.
func dialled(pid int, c net.Conn) bool {
	ports := func(a net.Addr) string { return fmt.Sprintf(":%04X", a.(*net.TCPAddr).Port) }
	// The kernel's table can skip a line when sockets come and go while it is read.
	for range 5 {
		table, _ := os.ReadFile("/proc/net/tcp")
		for line := range strings.Lines(string(table)) {
			f := strings.Fields(line)
			if !strings.HasSuffix(f[1], ports(c.RemoteAddr())) || !strings.HasSuffix(f[2], ports(c.LocalAddr())) {
				continue
			}
			files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
			for _, file := range files {
				if target, _ := os.Readlink(file); target == "socket:["+f[9]+"]" {
					return true
				}
			}
			return false
		}
	}
	return false
}
