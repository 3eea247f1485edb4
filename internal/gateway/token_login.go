package gateway

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

const (
	// tokenTimeout bounds the creation of a token, and its propagation to all brokers.
	tokenTimeout = 5 * time.Second
	// The backoff between logins with a token that the broker does not know yet.
	minTokenPause = 50 * time.Millisecond
	maxTokenPause = 500 * time.Millisecond
)

var (
	errUnknownToken = errors.New("the broker does not know the delegation token")
	errOtherSCRAM   = errors.New("the broker supports only the other SCRAM mechanism")
	errNoSCRAM      = errors.New("the broker's listener does not accept delegation tokens: add SCRAM-SHA-256 to its sasl.enabled.mechanisms")
)

// login opens a broker connection that is authenticated as user, and returns the session's lifetime; 0: unlimited.
func (t *tokens) login(ctx context.Context, addr, user string) (nc net.Conn, session time.Duration, err error) {
	end := time.Now().Add(t.srv.dir.metadata.Patience(tokenTimeout))
	for pause := minTokenPause; ; pause = min(2*pause, maxTokenPause) {
		token, err := t.get(user)
		if err != nil {
			return nil, 0, err
		}
		if nc, err = t.srv.dials.dial(ctx, addr); err != nil {
			return nil, 0, err
		}
		sha512 := t.sha512.Load()
		if session, err = token.authenticate(ctx, nc, t.srv.dir.metadata.Patience(kafka.RequestTimeout), sha512); err == nil {
			return nc, session, nil
		}
		_ = nc.Close() // the broker does so, too
		if errors.Is(err, errOtherSCRAM) && time.Now().Before(end) {
			t.sha512.Store(!sha512)
			continue
		}
		if !errors.Is(err, errUnknownToken) {
			return nil, 0, fmt.Errorf("cannot log in User:%s at %s: %w", user, addr, err)
		}
		if time.Since(token.createdAt) > tokenTimeout {
			t.forget(user, token) // it was expired early
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			end = time.Time{}
		}
		if !time.Now().Before(end) {
			return nil, 0, fmt.Errorf("cannot log in User:%s at %s: %w: delegation.token.secret.key must be the same on all brokers", user, addr, err)
		}
	}
}

// authenticate logs in on a new connection.
func (t *token) authenticate(ctx context.Context, nc net.Conn, timeout time.Duration, sha512 bool) (session time.Duration, err error) {
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })() // interrupts the reads and writes below
	if err := nc.SetDeadline(time.Now().Add(timeout)); err != nil {
		return 0, err
	}
	mechanism, err := t.scram(nc, sha512)
	if err != nil {
		return 0, err
	}
	conversation, message, err := mechanism.Authenticate(ctx, "")
	if err != nil {
		return 0, err
	}
	for done := false; !done; {
		req := kmsg.NewPtrSASLAuthenticateRequest()
		req.Version, req.SASLAuthBytes = 1, message
		var resp kmsg.SASLAuthenticateResponse
		if err := roundTripConn(nc, req, &resp); err != nil {
			return 0, err
		}
		switch resp.ErrorCode {
		case 0:
		case kerr.SaslAuthenticationFailed.Code:
			return 0, errUnknownToken
		default:
			return 0, kerr.ErrorForCode(resp.ErrorCode)
		}
		if done, message, err = conversation.Challenge(resp.SASLAuthBytes); err != nil {
			return 0, fmt.Errorf("invalid SCRAM message from the broker: %w", err)
		}
		session = time.Duration(resp.SessionLifetimeMillis) * time.Millisecond
	}
	return session, nc.SetDeadline(time.Time{})
}

// scram performs the SASL handshake, and returns the agreed mechanism with the token's credentials.
func (t *token) scram(nc net.Conn, sha512 bool) (sasl.Mechanism, error) {
	auth := scram.Auth{User: t.id, Pass: t.secret, IsToken: true}
	mechanism := auth.AsSha256Mechanism()
	if sha512 {
		mechanism = auth.AsSha512Mechanism()
	}
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Version, req.Mechanism = 1, mechanism.Name()
	var resp kmsg.SASLHandshakeResponse
	if err := roundTripConn(nc, req, &resp); err != nil {
		return nil, err
	}
	switch {
	case resp.ErrorCode == 0:
		return mechanism, nil
	case resp.ErrorCode != errcode.UnsupportedMechanism:
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	case !sha512 && slices.Contains(resp.SupportedMechanisms, "SCRAM-SHA-512"), sha512 && slices.Contains(resp.SupportedMechanisms, "SCRAM-SHA-256"):
		return nil, errOtherSCRAM
	}
	return nil, errNoSCRAM
}

// roundTripConn sends a request and reads its response, on a connection without other requests in flight.
func roundTripConn(nc net.Conn, req kmsg.Request, resp kmsg.Response) error {
	const correlation = 1
	if _, err := nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(kafka.SoftwareName)).AppendRequest(nil, req, correlation)); err != nil {
		return err
	}
	var size [sizeLen]byte
	if _, err := io.ReadFull(nc, size[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n < 4 || n > maxLoginBytes {
		return fmt.Errorf("the broker's %s response has %d bytes", kmsg.NameForKey(req.Key()), n)
	}
	frame := make([]byte, n)
	if _, err := io.ReadFull(nc, frame); err != nil {
		return err
	}
	body, err := wire.SplitResponse(wire.Slot{Key: req.Key(), Version: req.GetVersion(), Corr: correlation}, frame)
	if err != nil {
		return err
	}
	return messages.Decode(resp, req.GetVersion(), body)
}
