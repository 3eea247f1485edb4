package gateway

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// TryRoundTrip is RoundTrip for a request that the daemon serves even while Kafka is down. The response is nil if the broker cannot be
// reached or does not respond within timeout, plus its usual response time. An error closes the client's connection.
func (u *upstream) TryRoundTrip(clientID string, req kmsg.Request, timeout time.Duration) (kmsg.Response, error) {
	if err := u.AwaitIdle(); err != nil {
		return nil, err
	}
	if !u.loginLostAt.IsZero() {
		return nil, u.demandLogin()
	}
	h, unacked := wire.Header{Key: req.Key(), Version: req.GetVersion(), ClientID: clientID}, u.unacked
	switch err := u.Connect(h, true); {
	case errors.Is(err, messages.ErrAcksZeroRejected):
		return nil, err
	case errors.Is(err, messages.ErrLostLogin):
		u.markLoginLost()
		return nil, u.demandLogin()
	case err != nil:
		return nil, nil //nolint:nilerr // An unreachable broker is a result here.
	}
	nc := u.nc
	// With transaction.version 1, a late copy of an EndTxn would commit the producer's next transaction. Only the bytes of an acks=0
	// Produce must still arrive.
	kafka.ResetAtClose(nc, !unacked)
	timer := time.AfterFunc(timeout+u.srv.dir.metadata.ResponseTime(u.broker), func() { _ = nc.Close() })
	body, err := u.roundTripRaw(h, req)
	inTime := timer.Stop()
	u.noteResponse()
	switch {
	case err == nil && inTime:
		kafka.ResetAtClose(nc, false)
		resp := req.ResponseKind()
		if err := messages.Decode(resp, h.Version, body); err != nil {
			return nil, err
		}
		return resp, nil
	case unacked:
		return nil, messages.ErrAcksZeroRejected
	case u.login != nil:
		_ = nc.Close() // it may be in the middle of a response
		u.markLoginLost()
	default:
		u.drop()
	}
	return nil, nil
}

// demandLogin returns messages.ErrLostLogin if the broker at which the client's login was lost accepts connections again.
func (u *upstream) demandLogin() error {
	if nc, err := u.dialTo(u.peer); err == nil {
		_ = nc.Close() // the dial only tested the broker
		return messages.ErrLostLogin
	}
	return nil
}
