package gateway

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// The rights of a client with a login are probed on its own broker connection, between its requests. The answer to a background
// probe stays in the socket until either goroutine of the connection reads there.

// rightsPatience is how long a request waits for a verdict that is not cached.
const rightsPatience = 5 * time.Second

// askRights probes rights of one kind and waits for the verdicts. Unanswered rights stay unknown. An error means that the client
// has to log in again.
func (u *upstream) askRights(grants []*grant) error {
	if u.login == nil {
		u.srv.anonymous.ask(grants)
		return nil
	}
	if u.lost.IsZero() {
		if err := u.settle(); err != nil {
			return err
		}
		u.collectProbes()
		if !u.isOpen() {
			u.lose()
		}
	}
	if !u.lost.IsZero() {
		return u.away(grants)
	}
	if err := u.probe(grants, u.srv.clock()); err != nil {
		return err
	}
	u.alone = true
	defer func() { u.alone = false }()
	for a := u.due(); a != nil; a = u.due() {
		if err := u.readProbe(a, rightsPatience); errors.Is(err, os.ErrDeadlineExceeded) {
			return nil // the answer may still come
		} else if err != nil {
			u.lose()
			return u.away(grants)
		}
	}
	return nil
}

// away handles a client whose login was lost with its broker connection. Cached rights count while Kafka is away. If the client
// lacks a right and the broker takes connections again, the client has to log in again.
func (u *upstream) away(grants []*grant) error {
	for _, g := range grants {
		if g.state.Load()&1 == 0 {
			return u.demandLogin()
		}
	}
	return nil
}

// renew probes rights of one kind again without waiting for the answer.
func (u *upstream) renew(now int64, grants ...*grant) {
	switch {
	case u.login == nil:
		u.srv.anonymous.renew(grants...)
	case u.lost.IsZero():
		if u.pending.Load() == 0 && !u.isOpen() {
			u.lose()
			return
		}
		// If this fails, so does the flush that follows, unless the client has nothing to lose.
		_ = u.probe(grants, now)
	}
}

// probe sends the probes about grants of one kind.
func (u *upstream) probe(grants []*grant, now int64) error {
	alone := u.pending.Load() == 0 && u.wr.Buffered() == 0
	var err error
	for _, a := range u.srv.probes(grants, u.broker) {
		u.corr++
		a.corr, a.after, a.at = u.corr, u.sent, now
		for _, g := range a.grants {
			g.asked.Store(now)
		}
		u.mu.Lock()
		u.openProbes = append(u.openProbes, a)
		u.mu.Unlock()
		u.owed.Add(1)
		if err == nil {
			err = u.wr.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(kafka.SoftwareName)).AppendRequest(nil, a.probe.Req, a.corr))
		}
	}
	if err == nil {
		err = u.wr.Flush()
	}
	if err != nil && alone {
		u.lose()
		return nil
	}
	return err
}

// due returns the probe that the broker answers next; nil if the next response is not a probe's.
func (u *upstream) due() *asked {
	if u.owed.Load() == 0 {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.openProbes) > 0 && u.openProbes[0].after == u.got.Load() {
		return &u.openProbes[0]
	}
	return nil
}

// readProbe reads the answer to the probe that is due. If the answer does not begin within patience, it can still be read later. A
// patience of 0 sets no limit.
func (u *upstream) readProbe(a *asked, patience time.Duration) error {
	s := wire.Slot{Key: a.probe.Req.Key(), Version: a.probe.Req.GetVersion(), Corr: a.corr}
	size, err := u.begin(s, patience)
	if err != nil {
		return err
	}
	if size > u.srv.cfg.MaxEditedBytes {
		return fmt.Errorf("the broker's %s response has %d bytes, more than %d", kmsg.NameForKey(s.Key), size, u.srv.cfg.MaxEditedBytes)
	}
	u.rd.Discard(sizeLen)
	frame, err := u.rd.ReadFull(nil, int(size))
	if err != nil {
		return fmt.Errorf("the broker's response broke off: %w", err)
	}
	body, err := wire.SplitResponse(s, frame)
	if err != nil {
		return err
	}
	resp := a.probe.Req.ResponseKind()
	if err := decode(resp, s.Version, body); err != nil {
		return fmt.Errorf("the broker's %s response: %w", kmsg.NameForKey(s.Key), err)
	}
	for i, v := range a.probe.Verdicts(resp) {
		a.grants[i].record(v, a.at)
	}
	u.mu.Lock()
	u.openProbes = u.openProbes[1:]
	u.mu.Unlock()
	u.owed.Add(-1)
	return nil
}

// collectProbes takes the answers to probes that have come. It does not wait for others.
func (u *upstream) collectProbes() {
	if u.login == nil || !u.lost.IsZero() || u.pending.Load() > 0 {
		return // Receive reads them before the client's own answers
	}
	u.alone = true
	defer func() { u.alone = false }()
	_, encrypted := u.nc.(*tls.Conn)
	sees := u.poll != nil && !encrypted
	for a := u.due(); a != nil; a = u.due() {
		patience := blindPatience
		if sees {
			open, data := u.peekBroker()
			if open && !data {
				return
			}
			patience = u.srv.wire.ProgressTimeout
		}
		if err := u.readProbe(a, patience); err != nil {
			if sees || !errors.Is(err, os.ErrDeadlineExceeded) {
				u.lose()
			}
			return
		}
	}
}

// blindPatience is how long an answer is waited for where the socket does not tell whether there is one.
const blindPatience = time.Millisecond

// peekBroker says whether the socket to the broker is open, and whether something has come on it. Nothing is pending.
func (u *upstream) peekBroker() (open, data bool) {
	if u.rd.Buffered() > 0 {
		return true, true
	}
	return u.poll()
}

// lose notes that the connection on which the client had logged in has ended.
func (u *upstream) lose() {
	u.lost = time.Now()
	if u.nc != nil {
		u.wr.Release()
		u.wr = wire.NewWriter(u.nc, u.srv.cfg.UpstreamWriteTimeout) // the old one fails from now on, also where there is nothing to send
	}
	u.forgetAsked()
}

func (u *upstream) forgetAsked() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i := range u.openProbes {
		for _, g := range u.openProbes[i].grants {
			g.asked.Store(0)
		}
	}
	u.openProbes = nil
	u.owed.Store(0)
}

// reachableSince reports whether Kafka has been reachable since a broker connection ended. It dials in the background, and a later call
// sees the result.
func (s *Server) reachableSince(addr string, since time.Time) bool {
	if s.dir.known.Err() == nil && !s.dir.known.Table().HasAddress(addr) {
		return true // Kafka goes on without this broker
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reached[addr].After(since) {
		return true
	}
	if s.redialling[addr] || !s.dials.due(addr) {
		return false
	}
	s.redialling[addr] = true
	s.done.Go(func() {
		nc, err := s.dials.dial(s.ctx, addr)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.redialling, addr)
		if err == nil {
			s.reached[addr] = time.Now()
			_ = nc.Close() // the dial only tested the broker
		}
	})
	return false
}

// loggedOut reports whether the client has to log in again: its broker connection has ended, and Kafka is reachable. While Kafka
// is away, cached rights count.
func (u *upstream) loggedOut() bool { return !u.lost.IsZero() && u.srv.reachableSince(u.peer, u.lost) }
