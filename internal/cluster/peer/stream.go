package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// streamLayer is raft.StreamLayer on a port.
type streamLayer struct {
	port     *Port
	accepted chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func newStreamLayer(p *Port) *streamLayer {
	return &streamLayer{port: p, accepted: make(chan net.Conn), closed: make(chan struct{})}
}

// offer hands an accepted connection to Raft, and waits until it is closed: the port counts its handlers.
func (s *streamLayer) offer(c *Conn) {
	n := &notifyingConn{Conn: c, gone: make(chan struct{})}
	select {
	case s.accepted <- n:
		select {
		case <-n.gone:
		case <-s.closed:
			_ = n.Close() // Raft's transport does not close its accepted connections
		}
	case <-s.closed:
		_ = c.Close()
	}
}

// notifyingConn signals when it is closed.
type notifyingConn struct {
	*Conn
	gone chan struct{}
	once sync.Once
}

// Close implements net.Conn.
func (c *notifyingConn) Close() error {
	c.once.Do(func() { close(c.gone) })
	return c.Conn.Close()
}

// Accept implements net.Listener.
func (s *streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The port stays open.
func (s *streamLayer) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// Addr implements net.Listener: the address that the others dial, which need not be the bound one.
func (s *streamLayer) Addr() net.Addr {
	if a := s.port.cfg.Advertise; a != "" {
		return address(a)
	}
	return s.port.Addr()
}

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// Dial implements raft.StreamLayer.
func (s *streamLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, addrs, err := parseTarget(string(target))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(s.port.ctx, timeout)
	defer cancel()
	c, err := DialFirst(ctx, addrs, func(ctx context.Context, addr string) (*Conn, error) {
		c, err := s.port.Dial(ctx, Raft, addr, id)
		if refused, ok := errors.AsType[*RefusedError](err); ok && !refused.Temporary() && s.port.refusals.allow(addr, err.Error()) {
			s.port.cfg.Logger.Error("cannot connect to another node: " + err.Error())
		}
		if err != nil {
			return nil, err
		}
		if err := s.port.screen(ctx, c, addr); err != nil {
			_ = c.Close()
			return nil, err
		}
		return c, nil
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// parseTarget parses id@host:port,...; an address without an id accepts any node.
func parseTarget(target string) (id uint64, addrs []string, err error) {
	rest := target
	if number, after, ok := strings.Cut(target, "@"); ok {
		if id, err = strconv.ParseUint(number, 10, 64); err != nil {
			return 0, nil, fmt.Errorf("peer: %q is not a node address", target)
		}
		rest = after
	}
	return id, strings.Split(rest, ","), nil
}
