package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/coordinatord/coordinatord/wire"
)

// Clients that have nothing but a certificate do not log in. The daemon logs in for them, on the connection that it opens for each, so
// that Kafka knows that connection by the client's own user, as it knows one that the client itself has logged in on.

// certified is what a link knows of such a client.
type certified struct {
	user  string    // of Kafka; empty: the client logs in itself, or nobody does
	again time.Time // when to log in again; zero: never
	ends  time.Time // when the broker takes nothing more without that; zero: never
}

var errNoCertificate = errors.New("the client has shown no certificate")

// userOf returns the user whom a client's certificate stands for; empty: clients log in by themselves.
func (s *Server) userOf(nc net.Conn) (string, error) {
	if s.cfg.Principal == nil {
		return "", nil
	}
	c, ok := nc.(*tls.Conn)
	if !ok || len(c.ConnectionState().PeerCertificates) == 0 {
		return "", errNoCertificate
	}
	return s.cfg.Principal(c.ConnectionState().PeerCertificates[0])
}

// certify has the link log in as a user.
func (l *link) certify(user string) {
	l.cert.user = user
	l.login = &login{user: user, state: loginDone, accepted: true}
}

// admit sees to it that the client is logged in at its broker before it asks for anything but versions.
func (l *link) admit(h wire.Header) error {
	if apiOf(h.Key).beforeLogin {
		return nil
	}
	if l.nc == nil {
		return l.dial(h)
	}
	if l.cert.again.IsZero() || !l.lost.IsZero() || time.Now().Before(l.cert.again) {
		return nil
	}
	return l.logInAgain()
}

// logInAgain puts a new connection in the place of one whose session is about to end. The client notices nothing.
func (l *link) logInAgain() error {
	if err := l.settle(); err != nil {
		return err
	}
	ctx, done := l.dialling()
	defer done()
	old := l.cert
	nc, err := l.logIn(ctx, l.peer)
	if err != nil {
		left := time.Until(old.ends)
		if left < time.Second {
			return err
		}
		l.cert.again = time.Now().Add(left / 2)
		return nil
	}
	l.forgetAsked()
	l.drop()
	return l.adopt(nc, l.peer, false)
}

// logIn opens a connection to a broker on which the client's user is logged in.
func (l *link) logIn(ctx context.Context, addr string) (net.Conn, error) {
	begin := time.Now()
	nc, session, err := l.srv.tokens.login(ctx, addr, l.cert.user)
	if err != nil {
		return nil, err
	}
	l.cert.again, l.cert.ends = time.Time{}, time.Time{}
	if session > 0 {
		l.cert.again, l.cert.ends = begin.Add(session*3/4), begin.Add(session)
	}
	return nc, nil
}
