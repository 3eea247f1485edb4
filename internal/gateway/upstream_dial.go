package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// Connect implements wire.Upstream.
func (u *upstream) Connect(h wire.Header, hasResponse bool) error {
	if u.nc != nil && u.pending.Load() == 0 {
		if err := u.check(); err != nil {
			return err
		}
	}
	if u.nc == nil {
		err := u.dial(h)
		u.cutOff = errors.Is(err, errCutOff)
		if u.cutOff {
			kafka.ResetAtClose(u.socket, true)
		}
		if err != nil {
			return err
		}
	}
	if u.fallback && apiOf(h.Key).brokerLocal {
		return errFallbackBroker
	}
	if !hasResponse && u.pending.Load() == 0 {
		if err := u.awaitIntroduction(); err != nil {
			return err
		}
	}
	if hasResponse {
		u.unacked = false
		u.sent++
		u.pending.Add(1)
	} else {
		u.unacked = true
	}
	return nil
}

// check drops a connection that the broker has closed, and returns from a fallback broker if the port's own can be dialled. No request
// may be in flight.
func (u *upstream) check() error {
	now := time.Now()
	if now.Sub(u.checkedAt) < checkInterval {
		return nil
	}
	u.checkedAt = now
	u.collectProbes() // or their responses would count as unexpected bytes
	if !u.isOpen() {
		if u.login != nil && u.login.begun() {
			return messages.ErrLostLogin
		}
		if u.unacked {
			return messages.ErrAcksZeroRejected
		}
		u.drop()
		return nil
	}
	if u.fallback && u.srv.dials.mayDial(u.ownAddr()) {
		addr := u.ownAddr()
		if nc, err := u.dialTo(addr); err == nil {
			u.drop()
			return u.adopt(nc, addr, false)
		}
	}
	return nil
}

func (u *upstream) ownAddr() string {
	addr, _ := u.srv.dir.metadata.Table().Upstream(u.broker)
	return addr
}

// isOpen polls the broker connection. Unread bytes without a probe in flight would be an unsolicited response, and count as a close.
func (u *upstream) isOpen() bool {
	switch c, encrypted := u.nc.(*tls.Conn); {
	case !u.loginLostAt.IsZero():
		return false
	case u.poll == nil:
		return true
	case encrypted:
		return u.probes.Any() || isOpenEncrypted(c, u.poll)
	}
	open, data := u.peekBroker()
	return open && (!data || u.probes.Any())
}

func (u *upstream) drop() {
	_ = u.nc.Close() // the broker has closed it, or nothing is pending on it
	u.rd.Release()
	u.wr.Release()
	u.mu.Lock()
	u.nc, u.fallback = nil, false
	u.mu.Unlock()
	u.poll = nil
	u.rd = nil
	u.wr = nil
	u.unacked = false
}

// dial connects to the port's broker or, on the bootstrap port, to any. While the port's broker cannot be reached, another one is the
// fallback: it has the same Metadata, and rejects requests for a leader with Kafka's own errors. A client with a login gets no fallback,
// because the gateway could not repeat the login on the way back.
func (u *upstream) dial(h wire.Header) error {
	ctx, done := u.DialContext()
	defer done()
	if u.broker < 0 {
		addr, err := u.srv.dir.metadata.Bootstrap(ctx)
		if err != nil {
			return err
		}
		return u.open(ctx, addr, false)
	}
	addr, err := u.srv.dir.metadata.Wait(ctx, u.broker)
	if err != nil {
		return err
	}
	if err = u.open(ctx, addr, false); err == nil || u.login != nil || apiOf(h.Key).brokerLocal {
		return err
	}
	other, berr := u.srv.dir.metadata.Bootstrap(ctx)
	if errors.Is(err, errCutOff) && !u.srv.dir.metadata.Table().HasAddress(other) {
		return err // a seed leads to the same brokers, and its dial would outlast the connection; see brokerUnreachable
	}
	if berr != nil || other == "" || other == addr || u.open(ctx, other, true) != nil {
		return err
	}
	return nil
}

// DialContext returns a context for one dial, which Close cancels.
func (u *upstream) DialContext() (context.Context, func()) {
	timeout := u.srv.cfg.DialTimeout + u.srv.dir.metadata.Patience(kafka.DefaultHold)
	if u.srv.cfg.KeyPairs != nil {
		timeout += pairTimeout
	}
	ctx, cancel := context.WithTimeout(u.srv.ctx, timeout)
	u.mu.Lock()
	u.cancel = cancel
	if u.closed {
		cancel()
	}
	u.mu.Unlock()
	return ctx, cancel
}

func (u *upstream) open(ctx context.Context, addr string, fallback bool) error {
	dial := u.srv.dials.dial
	if u.cert.user != "" {
		dial = u.logIn
	}
	nc, err := dial(ctx, addr)
	if err != nil {
		return err
	}
	return u.adopt(nc, addr, fallback)
}

func (u *upstream) dialTo(addr string) (net.Conn, error) {
	ctx, done := u.DialContext()
	defer done()
	return u.srv.dials.dial(ctx, addr)
}

// adopt makes nc the client's broker connection.
func (u *upstream) adopt(nc net.Conn, addr string, fallback bool) error {
	if err := u.attach(nc, addr, fallback); err != nil {
		return err
	}
	if err := u.introduce(); err != nil || u.login == nil {
		return err
	}
	// Over TLS, a broker leaves a SaslHandshake that follows at once in its buffer for 300 ms. And a client for which the daemon has logged
	// in may never send the broker a request.
	return u.awaitIntroduction()
}

func (u *upstream) attach(nc net.Conn, addr string, fallback bool) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		_ = nc.Close() // never used
		return net.ErrClosed
	}
	u.nc = nc
	u.checkedAt = time.Now()
	u.fallback = fallback
	u.peer = addr
	u.loginLostAt = time.Time{}
	u.poll = pollerOf(nc)
	u.rd = wire.NewReader(nc, u.flushClient)
	u.wr = wire.NewWriter(nc, u.srv.cfg.UpstreamWriteTimeout)
	return nil
}
