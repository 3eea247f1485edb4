package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/keypairs"
)

var (
	// errPairRefused concerns one user, and says nothing about the broker's health.
	errPairRefused = errors.New("the broker did not accept the key pair")
	errNotAsked    = errors.New("the listener asks for no certificate, so the client would be User:ANONYMOUS: set its ssl.client.auth to required")
)

// encryptAs is encrypt with a client's key pair in place of the daemon's. It returns once the broker has accepted the pair.
func encryptAs(ctx context.Context, nc net.Conn, addr string, config *tls.Config, pair *keypairs.Pair) (net.Conn, error) {
	asked := false
	config = config.Clone()
	config.ClientSessionCache = nil // a resumed session would have the principal of another connection
	// From Certificates, crypto/tls would silently send none if the broker lists other CAs.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		asked = true
		return pair.Certificate, nil
	}
	c, err := encrypt(ctx, nc, addr, config)
	switch {
	case err != nil && !asked:
		return nil, err
	case !asked:
		err = errNotAsked
	case err == nil:
		err = awaitAcceptance(ctx, c)
	}
	switch {
	case err == nil:
		return c, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	}
	var doubt string
	// A reset can overtake the alert of a refusal. So even without an alert the broker gets no backoff, which would hit all users.
	if op, ok := errors.AsType[*net.OpError](err); asked && (!ok || op.Op != "remote error") {
		doubt = "the connection ended without a TLS alert: either the broker has stopped, or "
	}
	// The cause is not wrapped: an EOF or a reset would pass for the usual end of a connection, which is not logged.
	return nil, fmt.Errorf("%s%w %s of %q at %s: %s", doubt, errPairRefused, pair.File, pair.Subject, addr, err.Error())
}

// awaitAcceptance makes a round trip, because in TLS 1.3 a client's handshake ends before the server has checked its certificate.
func awaitAcceptance(ctx context.Context, c net.Conn) error {
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	_, err := roundTripVersions(c, new(kmsg.ApiVersionsRequest))
	if !stop() {
		return ctx.Err()
	}
	return err
}
