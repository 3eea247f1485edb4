package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// maxLoginBytes bounds requests before a client has logged in: sasl.server.max.receive.size.
const maxLoginBytes = 512 << 10

var errNotLoggedIn = errors.New("a request before the client has logged in")

// login tracks the SASL exchange between a client and its broker. The broker authenticates, but the gateway must know the outcome,
// because group requests never reach the broker. SaslAuthenticate also succeeds in the middle of an exchange, so the end is recognized
// by the mechanism's last message.
type login struct {
	principal loginPrincipal // belongs to the goroutine that reads from the client

	mu        sync.Mutex
	user      string // the claimed user name, for the log; empty if the mechanism does not reveal it
	mechanism string // agreed in the last handshake that has had a response
	state     loginState
	expiresAt time.Time // when the session ends (KIP-368); zero: never

	accepted   bool // the broker has accepted the client, and has agreed to no other exchange since
	handshakes int  // number of handshakes in flight
}

type loginState uint8

const (
	loginNone       loginState = iota
	loginInProgress            // a handshake has been sent
	loginDone                  // the broker has accepted the client
	loginRefused               // the broker has refused it and will close the connection
)

// permits refuses all requests of an unauthenticated client but ApiVersions and the SASL exchange.
func (l *login) permits(h wire.Header) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if apiOf(h.Key).beforeLogin {
		if l.state != loginDone && h.Size > maxLoginBytes {
			return fmt.Errorf("a request of %d bytes before the client has logged in exceeds the limit of %d", h.Size, maxLoginBytes)
		}
		return nil
	}
	if l.state != loginDone {
		return fmt.Errorf("api key %d: %w", h.Key, errNotLoggedIn)
	}
	if !l.expiresAt.IsZero() && !time.Now().Before(l.expiresAt) {
		return fmt.Errorf("api key %d: the session's lifetime has passed and the client has not logged in again", h.Key)
	}
	return nil
}

// begun reports whether a SASL exchange has begun on the broker connection.
func (l *login) begun() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state != loginNone
}

// done reports whether the broker has accepted the client.
func (l *login) done() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state == loginDone
}

// inspect reads the client's part of the exchange.
func (l *login) inspect(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	l.principal.observe(msg)
	if auth, ok := msg.(*kmsg.SASLAuthenticateRequest); ok {
		if user := userIn(auth.SASLAuthBytes); user != "" {
			l.mu.Lock()
			l.user = user
			l.mu.Unlock()
		}
	}
	req, ok := msg.(*kmsg.SASLHandshakeRequest)
	if !ok {
		return wire.Verdict{Pass: true}, nil
	}
	if !isPassedMechanism(req.Mechanism) {
		resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
		resp.ErrorCode, resp.SupportedMechanisms = errcode.UnsupportedMechanism, passedMechanisms[:]
		return wire.Verdict{Resp: resp}, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = loginInProgress
	l.handshakes++
	return wire.Verdict{Pass: true, Note: strings.Clone(req.Mechanism)}, nil
}

// passedMechanisms are those whose last message can be recognized, and that work through a proxy at all: a Kerberos ticket is for the
// host that the client dialled, and AWS_MSK_IAM signs that host's name.
var passedMechanisms = [...]string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"}

func isPassedMechanism(mechanism string) bool { return slices.Contains(passedMechanisms[:], mechanism) }

// learn reads the broker's part of the exchange and returns the response for the client.
func (l *login) learn(s wire.Slot, body []byte) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.Key == keySASLHandshake {
		return l.learnHandshake(s, body)
	}
	var resp kmsg.SASLAuthenticateResponse
	if err := messages.Decode(&resp, s.Version, body); err != nil {
		return nil, fmt.Errorf("cannot decode the broker's SaslAuthenticate response: %w", err)
	}
	switch {
	case l.keepsSession(resp.ErrorCode):
	case resp.ErrorCode != 0:
		l.state, l.accepted = loginRefused, false
	case l.state == loginInProgress && l.complete(resp.SASLAuthBytes):
		l.state = loginDone
		l.expiresAt = time.Time{}
		l.accepted = true
		if resp.SessionLifetimeMillis > 0 {
			l.expiresAt = time.Now().Add(time.Duration(resp.SessionLifetimeMillis) * time.Millisecond)
		}
	}
	return body, nil
}

// keepsSession reports whether an error leaves the client's session intact. A broker refuses the exchange but keeps the session if
// re-authentication (KIP-368) is off, or was attempted twice within a second.
func (l *login) keepsSession(code int16) bool {
	if code != errcode.IllegalSASLState || !l.accepted {
		return false
	}
	if l.handshakes == 0 {
		l.state = loginDone
	}
	return true
}

func (l *login) learnHandshake(s wire.Slot, body []byte) ([]byte, error) {
	var resp kmsg.SASLHandshakeResponse
	if err := messages.Decode(&resp, s.Version, body); err != nil {
		return nil, fmt.Errorf("cannot decode the broker's SaslHandshake response: %w", err)
	}
	l.handshakes--
	if !l.keepsSession(resp.ErrorCode) {
		// The mechanism changes with the response, not the request: responses of another mechanism's exchange may still be in flight,
		// and an intermediate message of that one can look like the last message of this one.
		l.mechanism, _ = s.Note.(string)
		l.accepted = false
		if resp.ErrorCode != 0 {
			l.mechanism, l.state = "", loginRefused
		}
	}
	var can []string
	for _, m := range resp.SupportedMechanisms {
		if isPassedMechanism(m) {
			can = append(can, m)
		}
	}
	resp.SupportedMechanisms = can
	return resp.AppendTo(nil), nil
}

// complete reports whether a broker's message without an error is the last one of a successful exchange. PLAIN has one message (RFC
// 4616). SCRAM ends with the server's signature, "v=" (RFC 5802, 3); the earlier message begins with "r=". OAUTHBEARER succeeds with an
// empty message; a failure begins with a JSON error, also without an error code (RFC 7628, 3.2).
func (l *login) complete(message []byte) bool {
	switch l.mechanism {
	case "PLAIN":
		return true
	case "OAUTHBEARER":
		return len(message) == 0
	case "SCRAM-SHA-256", "SCRAM-SHA-512":
		return bytes.HasPrefix(message, []byte("v="))
	}
	return false
}

func (u *upstream) inspectSASL(h wire.Header, body []byte) (wire.Verdict, error) {
	if u.cert.user != "" {
		return refuseLogin(h, body)
	}
	u.acls.Clear() // the new login may have other permissions, and probes in flight belong to the old one
	return u.login.inspect(h, body)
}

func (u *upstream) editSASL(s wire.Slot, body []byte) ([]byte, error) {
	body, err := u.login.learn(s, body)
	if err != nil {
		return nil, err
	}
	return u.explainRefusal(s, body)
}

// refuseLogin rejects SASL from a client that is authenticated by its certificate, as Kafka does on a listener without SASL.
func refuseLogin(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := msg.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.SASLHandshakeResponse:
		r.ErrorCode = errcode.IllegalSASLState
	case *kmsg.SASLAuthenticateResponse:
		text := "clients of this port are known by their certificates: set security.protocol to SSL"
		r.ErrorCode, r.ErrorMessage = errcode.IllegalSASLState, &text
	}
	return wire.Verdict{Resp: resp}, nil
}
