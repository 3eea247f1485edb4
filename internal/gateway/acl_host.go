package gateway

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/hostacl"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// checkHost refuses each request of a client that would get around an ACL by host; see package hostacl. It costs one comparison while
// the ACLs stay the same.
func (u *upstream) checkHost(h wire.Header) (err error) {
	watcher := u.srv.cfg.HostACLs
	if watcher == nil || apiOf(h.Key).beforeLogin {
		return nil
	}
	rules := watcher.Rules()
	if rules == nil {
		if u.servedWithoutKafka(h) {
			return nil
		}
		ctx, done := u.DialContext()
		defer done()
		if rules, err = watcher.Await(ctx); err != nil {
			return err
		}
	}
	switch {
	case rules == u.admittedBy:
		return nil
	case rules.Forbidden() && u.admittedBy == nil:
		return hostacl.ErrForbidden
	}
	if err := rules.Admit(u.hostClient()); err != nil {
		return err
	}
	u.admittedBy = rules
	return nil
}

// servedWithoutKafka reports whether a request may pass at a daemon that has started while Kafka is down, and so knows no ACLs. Such a
// daemon keeps groups alive by their stored permissions. A client that has logged in proves that Kafka is back.
func (u *upstream) servedWithoutKafka(h wire.Header) bool {
	return u.login == nil && (wire.ClassOf(h.Key) == wire.Own || apiOf(h.Key).discovery || u.srv.acls.NoAuthorizer())
}

func (u *upstream) hostClient() hostacl.Client {
	return hostacl.Client{Addr: u.addr, User: u.User(), Claimed: u.login != nil && u.login.principal.byToken}
}

// explainRefusal turns the broker's acceptance of a login into a failure with the reason, if checkHost would refuse the client. No other
// response can carry a reason to every client library.
func (u *upstream) explainRefusal(s wire.Slot, body []byte) ([]byte, error) {
	watcher := u.srv.cfg.HostACLs
	if watcher == nil || watcher.Rules() == nil || s.Key == keySASLHandshake || !u.login.done() {
		return body, nil
	}
	refusal := watcher.Rules().Admit(u.hostClient())
	if refusal == nil || errors.Is(refusal, hostacl.ErrOwnAddress) { // a failed login would end a Java application
		return body, nil
	}
	u.srv.wire.Log.Warn("refused a client's login", zap.String("user", u.User()), zap.Error(refusal))
	var resp kmsg.SASLAuthenticateResponse
	if err := messages.Decode(&resp, s.Version, body); err != nil {
		return nil, err
	}
	resp.ErrorCode, resp.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(refusal.Error())
	resp.SASLAuthBytes = nil
	return resp.AppendTo(nil), nil
}
