package crash

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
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
	inode, err := socketInode(c.RemoteAddr().(*net.TCPAddr), c.LocalAddr().(*net.TCPAddr))
	if errors.Is(err, unix.ENOENT) {
		return false // it has been closed
	}
	if err != nil {
		panic(fmt.Sprintf("cannot look up a socket: %v", err))
	}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	return slices.ContainsFunc(files, func(file string) bool {
		target, _ := os.Readlink(file)
		return target == fmt.Sprintf("socket:[%d]", inode)
	})
}

// socketInode looks up one IPv4 socket by sock_diag(7). Reading /proc/net/tcp takes seconds beside other tests' sockets, and the
// brokers would be silent for all daemons meanwhile.
func socketInode(local, remote *net.TCPAddr) (uint32, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	const requestBytes, inodeAt = 56, 68 // of inet_diag_req_v2; in inet_diag_msg
	native, msg := binary.NativeEndian, make([]byte, unix.NLMSG_HDRLEN+requestBytes)
	native.PutUint32(msg, uint32(len(msg)))
	native.PutUint16(msg[4:], unix.SOCK_DIAG_BY_FAMILY)
	native.PutUint16(msg[6:], unix.NLM_F_REQUEST)
	req := msg[unix.NLMSG_HDRLEN:]
	req[0], req[1] = unix.AF_INET, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(req[8:], uint16(local.Port))
	binary.BigEndian.PutUint16(req[10:], uint16(remote.Port))
	copy(req[12:], local.IP.To4())
	copy(req[28:], remote.IP.To4())
	native.PutUint64(req[48:], math.MaxUint64) // any cookie
	if _, err := unix.Write(fd, msg); err != nil {
		return 0, err
	}
	resp := make([]byte, 4096)
	if _, err := unix.Read(fd, resp); err != nil {
		return 0, err
	}
	if native.Uint16(resp[4:]) == unix.NLMSG_ERROR {
		return 0, unix.Errno(-int32(native.Uint32(resp[unix.NLMSG_HDRLEN:])))
	}
	return native.Uint32(resp[unix.NLMSG_HDRLEN+inodeAt:]), nil
}
