package gateway

import (
	"context"
	"errors"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/codec/proxyheader"
)

// listener accepts the clients of one port.
type listener struct {
	srv    *Server
	ln     net.Listener
	broker int32 // -1: the bootstrap port
	stop   context.Context
	cancel context.CancelFunc
}

func newListener(srv *Server, addr string, broker int32) (*listener, error) {
	ln, err := srv.listen(srv.ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	l := &listener{srv: srv, ln: ln, broker: broker}
	l.stop, l.cancel = context.WithCancel(srv.ctx)
	return l, nil
}

// accept serves clients until close. It retries after errors: out of file descriptors (EMFILE), it waits until a client has
// disconnected.
func (l *listener) accept() {
	wait := time.Duration(0)
	for {
		nc, err := l.ln.Accept()
		if err == nil {
			wait = 0
			if l.srv.admit(nc) {
				l.srv.done.Go(func() { l.srv.serve(l.stop, nc, l.broker) })
			}
			continue
		}
		if l.stop.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		wait = min(max(2*wait, 5*time.Millisecond), time.Second)
		l.srv.log.Warn("cannot accept clients, trying again", zap.Stringer("listener", l.ln.Addr()), zap.Duration("in", wait), zap.Error(err))
		select {
		case <-time.After(wait):
		case <-l.stop.Done():
			return
		}
	}
}

// admit counts a connection that serve is to run, or closes it. It does so before the next one is accepted: connections that wait for a
// goroutine or for their PROXY header take descriptors too.
func (s *Server) admit(nc net.Conn) bool {
	if s.cfg.Limiter.Admit(s.directAddr(nc), time.Now()) != nil {
		_ = nc.Close()
		return false
	}
	return true
}

// directAddr returns the address of a client; nil if a proxy will name it.
func (s *Server) directAddr(nc net.Conn) net.Addr {
	if s.cfg.Proxies != nil && proxyheader.Listed(*s.cfg.Proxies, nc.RemoteAddr()) {
		return nil
	}
	return nc.RemoteAddr()
}

func (l *listener) close() {
	l.cancel()
	_ = l.ln.Close() // a second close is all that can fail
}
