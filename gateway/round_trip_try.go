package gateway

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// Timeouts for tryRoundTrip.
const (
	brokerReadTimeout  = 4 * time.Second  // below the request timeouts of clients, which still get the daemon's part of the response
	brokerWriteTimeout = 15 * time.Second // above Kafka's own timeouts for writes of a coordinator
)

// tryRoundTrip is roundTrip for a request that the daemon serves even while Kafka is down. The response is nil if the broker cannot be
// reached or does not respond within timeout, plus its usual response time. An error closes the client's connection.
func (u *upstream) tryRoundTrip(clientID string, req kmsg.Request, timeout time.Duration) (kmsg.Response, error) {
	if err := u.awaitIdle(); err != nil {
		return nil, err
	}
	if !u.loginLostAt.IsZero() {
		return nil, u.demandLogin()
	}
	h, unacked := wire.Header{Key: req.Key(), Version: req.GetVersion(), ClientID: clientID}, u.unacked
	switch err := u.Connect(h, true); {
	case errors.Is(err, errAcksZeroRejected):
		return nil, err
	case errors.Is(err, errLostLogin):
		u.markLoginLost()
		return nil, u.demandLogin()
	case err != nil:
		return nil, nil //nolint:nilerr // An unreachable broker is a result here.
	}
	nc := u.nc
	timer := time.AfterFunc(timeout+u.srv.dir.metadata.ResponseTime(u.broker), func() { _ = nc.Close() })
	body, err := u.roundTripRaw(h, req)
	inTime := timer.Stop()
	u.noteResponse()
	switch {
	case err == nil && inTime:
		resp := req.ResponseKind()
		if err := decode(resp, h.Version, body); err != nil {
			return nil, err
		}
		return resp, nil
	case unacked:
		return nil, errAcksZeroRejected
	case u.login != nil:
		_ = nc.Close() // it may be in the middle of a response
		u.markLoginLost()
	default:
		u.drop()
	}
	return nil, nil
}

// demandLogin returns errLostLogin if the broker at which the client's login was lost accepts connections again.
func (u *upstream) demandLogin() error {
	if nc, err := u.dialTo(u.peer); err == nil {
		_ = nc.Close() // the dial only tested the broker
		return errLostLogin
	}
	return nil
}
