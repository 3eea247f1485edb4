package gateway

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// TransactionGate orders a producer's requests after the outcome of its staged offsets (ADR 23). Its methods are called on the
// goroutines of connections, and may wait until ctx ends. broker is the id of the port's broker, -1 on the bootstrap port.
type TransactionGate interface {
	// EndTxn calls forward once, which sends the request to Kafka and reports whether it succeeded. EndTxn returns false if Kafka's
	// response must not reach the client yet.
	EndTxn(ctx context.Context, id string, commit bool, broker int32, forward func() bool) bool
	// InitProducerID calls forward once, which sends the request to Kafka and waits for the response. It returns false, without that
	// call, if the request must not reach Kafka yet.
	InitProducerID(ctx context.Context, id string, broker int32, forward func()) bool
}

// gatedTimeout is how long a transaction coordinator may take: longer than the request timeouts of clients.
const gatedTimeout = 2 * time.Minute

// forwardGated returns the broker's response to a client's request, or the API's retriable error if there is none.
func (u *upstream) forwardGated(h wire.Header, req kmsg.Request) (wire.Verdict, error) {
	resp, err := u.TryRoundTrip(h.ClientID, req, gatedTimeout)
	switch {
	case resp != nil || err != nil:
		return wire.Verdict{Resp: resp}, err
	case u.Refusable(h):
		return apiOf(h.Key).refuse(u, req)
	}
	return wire.Verdict{}, fmt.Errorf("the broker did not respond to %s", kmsg.NameForKey(h.Key))
}
