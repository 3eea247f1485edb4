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

// A client with a login has its rights asked for on its own connection to the broker, between its own requests. The answer to a
// question that nobody waits for stays in the socket: whoever reads there next takes it, either goroutine of the connection.

// rightsPatience is how long a request waits for Kafka's word on a right that is not known.
const rightsPatience = 5 * time.Second

// askRights asks for rights of one kind and waits for the answers. What Kafka does not say stays unknown. The error is that the client
// has to log in again.
func (l *link) askRights(grants []*grant) error {
	if l.login == nil {
		l.srv.anonymous.ask(grants)
		return nil
	}
	if l.lost.IsZero() {
		if err := l.settle(); err != nil {
			return err
		}
		l.collect()
		if !l.stands() {
			l.lose()
		}
	}
	if !l.lost.IsZero() {
		return l.away(grants)
	}
	if err := l.probe(grants, l.srv.clock()); err != nil {
		return err
	}
	l.alone = true
	defer func() { l.alone = false }()
	for a := l.due(); a != nil; a = l.due() {
		if err := l.hear(a, rightsPatience); errors.Is(err, os.ErrDeadlineExceeded) {
			return nil // the answer may still come
		} else if err != nil {
			l.lose()
			return l.away(grants)
		}
	}
	return nil
}

// away is asked about a client whose login is lost with the broker's connection. While Kafka is away, what it has said counts. When it
// is back the client has to log in again, which nobody can do for it. Whoever is known to have a right does not wait for the look.
func (l *link) away(grants []*grant) error {
	for _, g := range grants {
		if g.word.Load()&1 == 0 {
			if nc, err := l.dialTo(l.peer); err == nil {
				_ = nc.Close() // it was only to see whether somebody is there
				return errLostLogin
			}
			return nil
		}
	}
	return nil
}

// renew asks for a right again and leaves the answer to whoever comes next.
func (l *link) renew(g *grant, now int64) {
	switch {
	case l.login == nil:
		l.srv.anonymous.renew(g)
	case l.lost.IsZero():
		if l.pending.Load() == 0 && !l.stands() {
			l.lose()
			return
		}
		// If this fails, so does the flush that follows, unless the client has nothing to lose.
		_ = l.probe([]*grant{g}, now)
	}
}

// probe sends the probes about grants of one kind.
func (l *link) probe(grants []*grant, now int64) error {
	alone := l.pending.Load() == 0 && l.wr.Buffered() == 0
	var err error
	for _, a := range l.srv.probes(grants, l.broker) {
		l.corr++
		a.corr, a.after, a.at = l.corr, l.sent, now
		for _, g := range a.grants {
			g.asked.Store(now)
		}
		l.mu.Lock()
		l.unheard = append(l.unheard, a)
		l.mu.Unlock()
		l.owed.Add(1)
		if err == nil {
			err = l.wr.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(kafka.SoftwareName)).AppendRequest(nil, a.probe.Req, a.corr))
		}
	}
	if err == nil {
		err = l.wr.Flush()
	}
	if err != nil && alone {
		l.lose()
		return nil
	}
	return err
}

// due returns the probe whose answer is the next that comes from the broker; nil: another is, or none.
func (l *link) due() *asked {
	if l.owed.Load() == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.unheard) > 0 && l.unheard[0].after == l.got.Load() {
		return &l.unheard[0]
	}
	return nil
}

// hear takes the answer to the probe that is due. Nothing is lost if it does not begin in time; 0 is any time.
func (l *link) hear(a *asked, patience time.Duration) error {
	s := wire.Slot{Key: a.probe.Req.Key(), Version: a.probe.Req.GetVersion(), Corr: a.corr}
	size, err := l.begin(s, patience)
	if err != nil {
		return err
	}
	if size > l.srv.cfg.MaxEditedBytes {
		return fmt.Errorf("the broker's %s response has %d bytes, more than %d", kmsg.NameForKey(s.Key), size, l.srv.cfg.MaxEditedBytes)
	}
	l.rd.Discard(sizeLen)
	frame, err := l.rd.ReadFull(nil, int(size))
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
		a.grants[i].told(v, a.at)
	}
	l.mu.Lock()
	l.unheard = l.unheard[1:]
	l.mu.Unlock()
	l.owed.Add(-1)
	return nil
}

// collect takes the answers to probes that have come. It does not wait for others.
func (l *link) collect() {
	if l.login == nil || !l.lost.IsZero() || l.pending.Load() > 0 {
		return // they are taken by whoever waits for the client's own answers
	}
	l.alone = true
	defer func() { l.alone = false }()
	_, encrypted := l.nc.(*tls.Conn)
	sees := canLook && l.raw != nil && !encrypted
	for a := l.due(); a != nil; a = l.due() {
		patience := blindPatience
		if sees {
			open, data := l.glance()
			if open && !data {
				return
			}
			patience = l.srv.wire.ProgressTimeout
		}
		if err := l.hear(a, patience); err != nil {
			if sees || !errors.Is(err, os.ErrDeadlineExceeded) {
				l.lose()
			}
			return
		}
	}
}

// blindPatience is how long an answer is waited for where the socket does not tell whether there is one.
const blindPatience = time.Millisecond

// glance says whether the socket to the broker is open, and whether something has come on it. Nothing is pending.
func (l *link) glance() (open, data bool) {
	if l.rd.Buffered() > 0 {
		return true, true
	}
	// Control and not Read, which would fail on a deadline that an earlier response has left behind.
	err := l.raw.Control(func(fd uintptr) { open, data = look(fd) })
	return open && err == nil, data
}

// lose notes that the connection on which the client had logged in has ended.
func (l *link) lose() {
	l.lost = time.Now()
	if l.nc != nil {
		l.wr.Release()
		l.wr = wire.NewWriter(l.nc, l.srv.cfg.UpstreamWriteTimeout) // the old one fails from now on, also where there is nothing to send
	}
	l.forgetAsked()
}

func (l *link) forgetAsked() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.unheard {
		for _, g := range l.unheard[i].grants {
			g.asked.Store(0)
		}
	}
	l.unheard = nil
	l.owed.Store(0)
}

// back says whether Kafka can be reached again, since the time when a broker's connection ended. It does not wait: it has somebody
// look, and a later call knows.
func (s *Server) back(addr string, since time.Time) bool {
	if s.dir.Err() == nil && !s.dir.Table().HasAddress(addr) {
		return true // Kafka goes on without this broker
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reached[addr].After(since) {
		return true
	}
	if s.looking[addr] || !s.dials.due(addr) {
		return false
	}
	s.looking[addr] = true
	s.done.Go(func() {
		nc, err := s.dials.dial(s.ctx, addr)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.looking, addr)
		if err == nil {
			s.reached[addr] = time.Now()
			_ = nc.Close() // it was only to see whether somebody is there
		}
	})
	return false
}

// loggedOut says whether the client has to log in again: the connection on which it had has ended, and Kafka is there. While it is away,
// its last word counts.
func (l *link) loggedOut() bool { return !l.lost.IsZero() && l.srv.back(l.peer, l.lost) }
