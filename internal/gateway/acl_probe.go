package gateway

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/auth/aclcache"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// The permissions of a client with a login are probed on its own broker connection, between its requests. The response to a background
// probe stays in the socket until either goroutine of the connection reads it.

// probeTimeout is how long a request waits for a verdict that is not cached.
const probeTimeout = 5 * time.Second

// ProbeAndWait implements aclcache.Conn.
func (u aclConn) ProbeAndWait(grants []*aclcache.Grant) error {
	if u.loginLostAt.IsZero() {
		if err := u.AwaitIdle(); err != nil {
			return err
		}
		u.collectProbes()
		if !u.isOpen() {
			u.markLoginLost()
		}
	}
	if !u.loginLostAt.IsZero() {
		return u.whileLoggedOut(grants)
	}
	if err := u.sendProbes(grants, u.srv.clock()); err != nil {
		return err
	}
	u.readsInline = true
	defer func() { u.readsInline = false }()
	for a := u.nextProbe(); a != nil; a = u.nextProbe() {
		if err := u.readProbe(a, u.srv.dir.metadata.Patience(probeTimeout)); errors.Is(err, os.ErrDeadlineExceeded) {
			return nil // the response may still arrive
		} else if err != nil {
			u.markLoginLost()
			return u.whileLoggedOut(grants)
		}
	}
	return nil
}

// whileLoggedOut handles a client whose login was lost with its broker connection. Cached permissions count while Kafka is down. If one
// is missing and the broker accepts connections again, the client has to log in again.
func (u *upstream) whileLoggedOut(grants []*aclcache.Grant) error {
	for _, g := range grants {
		if g.Latest() != acl.Allowed {
			return u.demandLogin()
		}
	}
	return nil
}

// Probe implements aclcache.Conn.
func (u aclConn) Probe(grants []*aclcache.Grant, now int64) {
	if !u.loginLostAt.IsZero() {
		return
	}
	if u.pending.Load() == 0 && !u.isOpen() {
		u.markLoginLost()
		return
	}
	// A failed write also fails the next flush, unless the client has no request in flight.
	_ = u.sendProbes(grants, now)
}

// sendProbes sends the probes about grants of one kind.
func (u *upstream) sendProbes(grants []*aclcache.Grant, now int64) error {
	idle := u.pending.Load() == 0 && u.wr.Buffered() == 0
	var err error
	for _, a := range u.srv.acls.Probes(grants, u.broker) {
		u.corr++
		a.Corr = u.corr
		a.After = u.sent
		u.probes.Add(a, now)
		if err == nil {
			err = u.wr.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(kafka.SoftwareName)).AppendRequest(nil, a.Req, a.Corr))
		}
	}
	if err == nil {
		err = u.wr.Flush()
	}
	if err != nil && idle {
		u.markLoginLost()
		return nil
	}
	return err
}

// nextProbe returns the probe to which the broker's next response belongs; nil if it belongs to a client's request.
func (u *upstream) nextProbe() *aclcache.Probe {
	if p := u.probes.Oldest(); p != nil && p.After == u.received.Load() {
		return p
	}
	return nil
}

// readProbe reads the response to the next probe. If the response does not begin within timeout, it can still be read later. A timeout
// of 0 sets no limit.
func (u *upstream) readProbe(a *aclcache.Probe, timeout time.Duration) error {
	s := wire.Slot{Key: a.Req.Key(), Version: a.Req.GetVersion(), Corr: a.Corr}
	size, err := u.awaitResponseStart(s, timeout)
	if err != nil {
		return err
	}
	if size > u.srv.cfg.MaxEditedBytes {
		return fmt.Errorf("the broker's %s response has %d bytes, more than %d", kmsg.NameForKey(s.Key), size, u.srv.cfg.MaxEditedBytes)
	}
	u.rd.Discard(sizeLen)
	frame, err := u.rd.ReadFull(nil, int(size))
	if err != nil {
		return fmt.Errorf("cannot read the broker's response: %w", err)
	}
	body, err := wire.SplitResponse(s, frame)
	if err != nil {
		return err
	}
	resp := a.Req.ResponseKind()
	if err := messages.Decode(resp, s.Version, body); err != nil {
		return fmt.Errorf("cannot decode the broker's %s response: %w", kmsg.NameForKey(s.Key), err)
	}
	u.probes.Complete(a, resp)
	return nil
}

// collectProbes reads the probe responses that have arrived. It does not wait for others.
func (u *upstream) collectProbes() {
	if u.login == nil || !u.loginLostAt.IsZero() || u.pending.Load() > 0 {
		return // Receive reads them before the client's responses
	}
	u.readsInline = true
	defer func() { u.readsInline = false }()
	_, encrypted := u.nc.(*tls.Conn)
	canPoll := u.poll != nil && !encrypted
	for a := u.nextProbe(); a != nil; a = u.nextProbe() {
		timeout := blindReadTimeout
		if canPoll {
			open, data := u.peekBroker()
			if open && !data {
				return
			}
			timeout = u.srv.wire.ProgressTimeout
		}
		if err := u.readProbe(a, timeout); err != nil {
			if canPoll || !errors.Is(err, os.ErrDeadlineExceeded) {
				u.markLoginLost()
			}
			return
		}
	}
}

// blindReadTimeout is the wait for a probe response on a connection that cannot be polled, such as one with TLS.
const blindReadTimeout = time.Millisecond

// peekBroker reports whether the broker connection is open, and whether it has unread bytes. No client request may be in flight.
func (u *upstream) peekBroker() (open, data bool) {
	if u.rd.Buffered() > 0 {
		return true, true
	}
	return u.poll()
}

// markLoginLost records that the connection on which the client had logged in has closed.
func (u *upstream) markLoginLost() {
	u.loginLostAt = time.Now()
	if u.nc != nil {
		u.wr.Release()
		u.wr = wire.NewWriter(u.nc, u.srv.cfg.UpstreamWriteTimeout) // the old writer's error is sticky, and would fail even an empty flush
	}
	u.probes.Abandon()
}

// reachableSince reports whether Kafka has been reachable since a broker connection ended. It dials in the background, and a later call
// sees the result.
func (s *Server) reachableSince(addr string, since time.Time) bool {
	if s.dir.metadata.Err() == nil && !s.dir.metadata.Table().HasAddress(addr) {
		return true // the broker has left the cluster
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reachedAt[addr].After(since) {
		return true
	}
	if s.redialling[addr] || !s.dials.mayDial(addr) {
		return false
	}
	s.redialling[addr] = true
	s.done.Go(func() {
		nc, err := s.dials.dial(s.ctx, addr)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.redialling, addr)
		if err == nil {
			s.reachedAt[addr] = time.Now()
			_ = nc.Close() // the dial only tested the broker
		}
	})
	return false
}

// loggedOut reports whether the client has to log in again: its broker connection has closed, and Kafka is reachable. While Kafka is
// down, cached permissions count.
func (u *upstream) loggedOut() bool {
	return !u.loginLostAt.IsZero() && u.srv.reachableSince(u.peer, u.loginLostAt)
}
