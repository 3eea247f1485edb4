package httpapi

import (
	"net"
	"sync"
)

// limit bounds the number of open connections. Further ones wait in the kernel's accept queue. At the bound keep-alive is
// switched off, which closes idle connections: a client that leaks them would otherwise make the liveness probe fail.
func limit(ln net.Listener, n int, keepAlive func(bool)) net.Listener {
	return &limitListener{Listener: ln, keepAlive: keepAlive, slots: make(chan struct{}, n), done: make(chan struct{})}
}

type limitListener struct {
	net.Listener
	slots chan struct{}
	once  sync.Once
	done  chan struct{}

	keepAlive func(bool)
}

func (l *limitListener) Accept() (net.Conn, error) {
	l.keepAlive(len(l.slots) < cap(l.slots))
	select {
	case l.slots <- struct{}{}:
	case <-l.done:
		return nil, net.ErrClosed
	}
	conn, err := l.Listener.Accept()
	if err != nil {
		<-l.slots
		return nil, err
	}
	return &limitConn{Conn: conn, free: sync.OnceFunc(func() { <-l.slots })}, nil
}

func (l *limitListener) Close() error {
	l.once.Do(func() { close(l.done) })
	return l.Listener.Close()
}

type limitConn struct {
	net.Conn
	free func()
}

func (c *limitConn) Close() error {
	err := c.Conn.Close()
	c.free()
	return err
}
