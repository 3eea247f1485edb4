package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/coordinatord/coordinatord/wire"
)

// Clients that have only a certificate do not log in. The daemon logs in for each on its broker connection, so that Kafka sees
// the client's own user.

// certified is the login state of a client that is known by its certificate.
type certified struct {
	user  string    // of Kafka; empty: the client logs in itself, or nobody does
	again time.Time // when to log in again; zero: never
	ends  time.Time // when the session expires; zero: never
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
	return (*s.cfg.Principal)(c.ConnectionState().PeerCertificates[0])
}

// certify has the upstream log in as a user.
func (u *upstream) certify(user string) {
	u.cert.user = user
	u.login = &login{user: user, state: loginDone, accepted: true}
}

// admit sees to it that the client is logged in at its broker before it asks for anything but versions.
func (u *upstream) admit(h wire.Header) error {
	if apiOf(h.Key).beforeLogin {
		return nil
	}
	if u.nc == nil {
		return u.dial(h)
	}
	if u.cert.again.IsZero() || !u.lost.IsZero() || time.Now().Before(u.cert.again) {
		return nil
	}
	return u.logInAgain()
}

// logInAgain puts a new connection in the place of one whose session is about to end. The client notices nothing.
func (u *upstream) logInAgain() error {
	if err := u.settle(); err != nil {
		return err
	}
	ctx, done := u.dialling()
	defer done()
	old := u.cert
	nc, err := u.logIn(ctx, u.peer)
	if err != nil {
		left := time.Until(old.ends)
		if left < time.Second {
			return err
		}
		u.cert.again = time.Now().Add(left / 2)
		return nil
	}
	u.forgetAsked()
	u.drop()
	return u.adopt(nc, u.peer, false)
}

// logIn opens a connection to a broker on which the client's user is logged in.
func (u *upstream) logIn(ctx context.Context, addr string) (net.Conn, error) {
	begin := time.Now()
	nc, session, err := u.srv.tokens.login(ctx, addr, u.cert.user)
	if err != nil {
		return nil, err
	}
	u.cert.again, u.cert.ends = time.Time{}, time.Time{}
	if session > 0 {
		u.cert.again, u.cert.ends = begin.Add(session*3/4), begin.Add(session)
	}
	return nc, nil
}
