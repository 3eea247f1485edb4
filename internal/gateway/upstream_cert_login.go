package gateway

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"time"

	"github.com/coordinatord/coordinatord/wire"
)

// Clients that have only a certificate do not log in. The daemon logs in for each on its broker connection, so that Kafka sees
// the client's own user: with a delegation token, or with a key pair of that user.

// certLogin is the login state of a client that is authenticated by its certificate.
type certLogin struct {
	user      string            // the Kafka user; empty: the client is not authenticated by a certificate
	leaf      *x509.Certificate // the client's
	renewAt   time.Time         // when to log in again; zero: never
	expiresAt time.Time         // when the session expires; zero: never
}

var errNoCertificate = errors.New("the client presented no certificate")

// userOf returns the Kafka user of a client's certificate; empty if clients log in by themselves.
func (s *Server) userOf(nc net.Conn) (string, error) {
	if s.cfg.Principal == nil {
		return "", nil
	}
	leaf := peerCertificate(nc)
	if leaf == nil {
		return "", errNoCertificate
	}
	if s.cfg.KeyPairs != nil {
		if _, err := s.cfg.KeyPairs.For(leaf); err != nil {
			return "", err
		}
	}
	return (*s.cfg.Principal)(leaf)
}

// peerCertificate returns the certificate that a client has presented, or nil.
func peerCertificate(nc net.Conn) *x509.Certificate {
	c, ok := nc.(*tls.Conn)
	if !ok || len(c.ConnectionState().PeerCertificates) == 0 {
		return nil
	}
	return c.ConnectionState().PeerCertificates[0]
}

// setCertUser makes the upstream log in as the user of a certificate.
func (u *upstream) setCertUser(user string, leaf *x509.Certificate) {
	u.cert = certLogin{user: user, leaf: leaf}
	u.login = &login{user: user, state: loginDone, accepted: true}
}

// ensureLogin logs the client in at its broker, or renews its session, before any request but ApiVersions and SASL.
func (u *upstream) ensureLogin(h wire.Header) error {
	if apiOf(h.Key).beforeLogin {
		return nil
	}
	if u.nc == nil {
		return u.dial(h)
	}
	if u.cert.renewAt.IsZero() || !u.loginLostAt.IsZero() || time.Now().Before(u.cert.renewAt) {
		return nil
	}
	return u.logInAgain()
}

// logInAgain replaces a broker connection whose session is about to expire. The client does not notice.
func (u *upstream) logInAgain() error {
	if err := u.AwaitIdle(); err != nil {
		return err
	}
	ctx, done := u.DialContext()
	defer done()
	old := u.cert
	nc, err := u.logIn(ctx, u.peer)
	if err != nil {
		left := time.Until(old.expiresAt)
		if left < time.Second {
			return err
		}
		u.cert.renewAt = time.Now().Add(left / 2)
		return nil
	}
	u.probes.Abandon()
	u.drop()
	return u.adopt(nc, u.peer, false)
}

// logIn opens a connection to a broker on which the client's user is logged in.
func (u *upstream) logIn(ctx context.Context, addr string) (net.Conn, error) {
	if pairs := u.srv.cfg.KeyPairs; pairs != nil {
		pair, err := pairs.For(u.cert.leaf)
		if err != nil {
			return nil, err
		}
		return u.srv.dials.dialAs(ctx, addr, pair)
	}
	begin := time.Now()
	nc, session, err := u.srv.tokens.login(ctx, addr, u.cert.user)
	if err != nil {
		return nil, err
	}
	u.cert.renewAt, u.cert.expiresAt = time.Time{}, time.Time{}
	if session > 0 {
		u.cert.renewAt, u.cert.expiresAt = begin.Add(session*3/4), begin.Add(session)
	}
	return nc, nil
}
