package gateway

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// How long tryRoundTrip waits for the broker.
const (
	readPatience  = 4 * time.Second  // below the request timeouts of clients, which still get the daemon's part of the answer
	writePatience = 15 * time.Second // above Kafka's own timeouts for writes of a coordinator
)

// tryRoundTrip is roundTrip for a request that the daemon answers even while Kafka is away. The response is nil if the broker cannot be
// reached or does not answer within patience. An error ends the client's connection.
func (u *upstream) tryRoundTrip(clientID string, req kmsg.Request, patience time.Duration) (kmsg.Response, error) {
	if err := u.settle(); err != nil {
		return nil, err
	}
	if !u.lost.IsZero() {
		return nil, u.demandLogin()
	}
	h, unacked := wire.Header{Key: req.Key(), Version: req.GetVersion(), ClientID: clientID}, u.unacked
	switch err := u.Connect(h, true); {
	case errors.Is(err, errLostProduce):
		return nil, err
	case errors.Is(err, errLostLogin):
		u.lose()
		return nil, u.demandLogin()
	case err != nil:
		return nil, nil //nolint:nilerr // An unreachable broker is a result here.
	}
	nc := u.nc
	timeout := time.AfterFunc(patience, func() { _ = nc.Close() })
	body, err := u.roundTripRaw(h, req)
	inTime := timeout.Stop()
	u.noteAnswered()
	switch {
	case err == nil && inTime:
		resp := req.ResponseKind()
		if err := decode(resp, h.Version, body); err != nil {
			return nil, err
		}
		return resp, nil
	case unacked:
		return nil, errLostProduce
	case u.login != nil:
		_ = nc.Close() // it may be in the middle of a response
		u.lose()
	default:
		u.drop()
	}
	return nil, nil
}

// demandLogin returns errLostLogin if the broker at which the client's login was lost takes connections again.
func (u *upstream) demandLogin() error {
	if nc, err := u.dialTo(u.peer); err == nil {
		_ = nc.Close() // the dial only tested the broker
		return errLostLogin
	}
	return nil
}
