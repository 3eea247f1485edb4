package httpapi

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
)

// limitListener bounds the number of open connections. At the bound, a new one replaces the one that has kept the server waiting for
// longest: it is idle, or sends its request or takes its response slowly. So no client can keep the liveness probe waiting. Only while the
// server itself is busy with half of the connections do further ones wait in the kernel's accept queue.
type limitListener struct {
	net.Listener
	most int

	mu      sync.Mutex
	changed sync.Cond    // a connection has ended, or has begun to wait for its client
	open    []*limitConn // by the time at which they were accepted or last served
	closed  bool
}

func newLimitListener(ln net.Listener, most int) *limitListener {
	l := &limitListener{Listener: ln, most: most}
	l.changed.L = &l.mu
	return l
}

func (l *limitListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &limitConn{Conn: conn, listener: l}
	replaced, err := l.add(c)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	if replaced != nil {
		_ = replaced.Close()
	}
	return c, nil
}

// add waits until there is room for a connection, or one that it can replace.
func (l *limitListener) add(c *limitConn) (replaced *limitConn, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for ; !l.closed; l.changed.Wait() {
		if len(l.open) >= l.most {
			waiting := slices.DeleteFunc(slices.Clone(l.open), func(c *limitConn) bool { return !c.waitsForClient() })
			if 2*len(waiting) < l.most { // the oldest of a few may be new
				continue
			}
			replaced = waiting[0]
			l.remove(replaced)
		}
		l.open = append(l.open, c)
		return replaced, nil
	}
	return nil, net.ErrClosed
}

// remove needs l.mu held. It reports whether the connection was open.
func (l *limitListener) remove(c *limitConn) bool {
	i := slices.Index(l.open, c)
	if i >= 0 {
		l.open = slices.Delete(l.open, i, i+1)
	}
	return i >= 0
}

func (l *limitListener) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
	l.changed.Signal()
}

func (l *limitListener) Close() error {
	l.change(func() { l.closed = true })
	return l.Listener.Close()
}

// limitConn is a connection of a limitListener, whose lock guards its state.
type limitConn struct {
	net.Conn
	listener *limitListener

	reading, writing bool
	serving          bool // a handler has its whole request; the server then reads only to notice a close
}

func (c *limitConn) waitsForClient() bool { return c.writing || c.reading && !c.serving }

func (c *limitConn) Read(p []byte) (int, error) {
	c.listener.change(func() { c.reading = true })
	defer c.listener.change(func() { c.reading = false })
	return c.Conn.Read(p)
}

func (c *limitConn) Write(p []byte) (int, error) {
	c.listener.change(func() { c.writing = true })
	defer c.listener.change(func() { c.writing = false })
	return c.Conn.Write(p)
}

func (c *limitConn) Close() error {
	defer c.listener.change(func() { c.listener.remove(c) })
	return c.Conn.Close()
}

type connKey struct{}

// withConn is the ConnContext of a server on a limitListener.
func withConn(ctx context.Context, conn net.Conn) context.Context {
	if encrypted, ok := conn.(*tls.Conn); ok {
		conn = encrypted.NetConn()
	}
	return context.WithValue(ctx, connKey{}, conn)
}

// noteServing tells the listener which connections wait for the server. A request with a body may still be arriving.
func noteServing(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connKey{}).(*limitConn)
		l := c.listener
		l.change(func() { c.serving = r.ContentLength == 0 })
		defer l.change(func() {
			c.serving = false
			if l.remove(c) {
				l.open = append(l.open, c)
			}
		})
		next.ServeHTTP(w, r)
	})
}
