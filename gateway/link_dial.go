package gateway

import (
	"context"
	"crypto/tls"
	"net"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// Connect implements wire.Upstream.
func (l *link) Connect(h wire.Header, answered bool) error {
	if l.nc != nil && l.pending.Load() == 0 {
		if err := l.check(); err != nil {
			return err
		}
	}
	if l.nc == nil {
		if err := l.dial(h); err != nil {
			return err
		}
	}
	if l.standIn && apiOf(h.Key).brokerLocal {
		return errStandIn
	}
	if answered {
		l.unacked = false
		l.sent++
		l.pending.Add(1)
	} else {
		l.unacked = true
	}
	return nil
}

// check lets go of a connection that the broker has closed, or that leads to a stand-in when it is time to look for the
// port's own broker. Nothing is pending on it.
func (l *link) check() error {
	now := time.Now()
	if now.Sub(l.checked) < lookAgain {
		return nil
	}
	l.checked = now
	l.collect() // or their answers would look like the end
	if !l.stands() {
		if l.login != nil && l.login.begun() {
			return errLostLogin
		}
		if l.unacked {
			return errLostProduce
		}
		l.drop()
		return nil
	}
	if l.standIn && l.srv.dials.due(l.ownAddr()) {
		addr := l.ownAddr()
		if nc, err := l.dialTo(addr); err == nil {
			l.drop()
			return l.adopt(nc, addr, false)
		}
	}
	return nil
}

func (l *link) ownAddr() string {
	addr, _ := l.srv.dir.Table().Upstream(l.broker)
	return addr
}

// stands asks the socket whether the broker has closed it. Bytes that wait there would be an answer that nobody asked for.
func (l *link) stands() bool {
	switch c, encrypted := l.nc.(*tls.Conn); {
	case !l.lost.IsZero():
		return false
	case l.raw == nil:
		return true
	case encrypted:
		return l.owed.Load() > 0 || standsEncrypted(c, l.raw)
	}
	open, data := l.glance()
	return open && (!data || l.owed.Load() > 0)
}

func (l *link) drop() {
	_ = l.nc.Close() // the broker has closed it, or nothing is pending on it
	l.rd.Release()
	l.wr.Release()
	l.mu.Lock()
	l.nc, l.standIn = nil, false
	l.mu.Unlock()
	l.raw, l.rd, l.wr, l.unacked = nil, nil, nil, false
}

// dial connects to the port's broker or, on the bootstrap port, to any. While the port's broker cannot be reached another
// one stands in: it has the same Metadata, and what only a leader may do it refuses with Kafka's own errors, in the right
// form. Not so where the client must log in, which it could not repeat on the way back.
func (l *link) dial(h wire.Header) error {
	ctx, done := l.dialling()
	defer done()
	if l.broker < 0 {
		addr, err := l.srv.dir.Bootstrap(ctx)
		if err != nil {
			return err
		}
		return l.open(ctx, addr, false)
	}
	addr, err := l.srv.dir.Wait(ctx, l.broker)
	if err != nil {
		return err
	}
	if err = l.open(ctx, addr, false); err == nil || l.login != nil || apiOf(h.Key).brokerLocal {
		return err
	}
	other, berr := l.srv.dir.Bootstrap(ctx)
	if berr != nil || other == "" || other == addr || l.open(ctx, other, true) != nil {
		return err
	}
	return nil
}

// dialling returns a context that ends with the link.
func (l *link) dialling() (context.Context, func()) {
	ctx, cancel := context.WithTimeout(l.srv.ctx, l.srv.cfg.DialTimeout+kafka.DefaultHold)
	l.mu.Lock()
	l.cancel = cancel
	if l.closed {
		cancel()
	}
	l.mu.Unlock()
	return ctx, cancel
}

func (l *link) open(ctx context.Context, addr string, standIn bool) error {
	dial := l.srv.dials.dial
	if l.cert.user != "" {
		dial = l.logIn
	}
	nc, err := dial(ctx, addr)
	if err != nil {
		return err
	}
	return l.adopt(nc, addr, standIn)
}

func (l *link) dialTo(addr string) (net.Conn, error) {
	ctx, done := l.dialling()
	defer done()
	return l.srv.dials.dial(ctx, addr)
}

func (l *link) adopt(nc net.Conn, addr string, standIn bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		_ = nc.Close() // never used
		return net.ErrClosed
	}
	l.nc, l.checked, l.standIn, l.peer, l.lost = nc, time.Now(), standIn, addr, time.Time{}
	l.raw = nil
	socket := nc
	if c, ok := nc.(*tls.Conn); ok {
		socket = c.NetConn()
	}
	if sc, ok := socket.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			l.raw = raw
		}
	}
	l.rd = wire.NewReader(nc, l.flushClient)
	l.wr = wire.NewWriter(nc, l.srv.cfg.UpstreamWriteTimeout)
	return nil
}
