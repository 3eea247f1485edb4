package gateway_test

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
)

type openGate struct{}

func (openGate) EndTxn(_ context.Context, _ string, _ bool, _ int32, forward func() bool) bool {
	forward()
	return true
}

func (openGate) InitProducerID(_ context.Context, _ string, _ int32, forward func()) bool {
	forward()
	return true
}

// After an orderly close the kernel goes on sending. Once a network cut heals, an EndTxn that its client has long repeated elsewhere
// would commit the producer's next transaction.
func TestAnAbandonedRequestIsNotSentLater(t *testing.T) {
	cutOff := func(s *stand, _ *rawClient) { s.srv.CloseBroker(0) }
	stop := func(s *stand, _ *rawClient) {
		now, cancel := context.WithCancel(t.Context())
		cancel()
		_ = s.srv.Shutdown(now) // it reports the request in flight
	}
	hangUp := func(_ *stand, c *rawClient) { _ = c.nc.Close() }
	endTxn := &kmsg.EndTxnRequest{Version: 3, TransactionalID: "id", Commit: true}
	for name, c := range map[string]struct {
		request  kmsg.Request
		answered bool
		end      func(*stand, *rawClient)
		want     error
	}{
		"EndTxn, cut off":               {endTxn, false, cutOff, syscall.ECONNRESET},
		"EndTxn, the daemon stops":      {endTxn, false, stop, syscall.ECONNRESET},
		"Produce, cut off":              {newProduce(9, -1, "t"), false, cutOff, syscall.ECONNRESET},
		"EndTxn with a response":        {endTxn, true, hangUp, io.EOF},
		"Produce with acks=0, cut off":  {newProduce(9, 0, "t"), false, cutOff, io.EOF},
		"Produce with acks=0, and exit": {newProduce(9, 0, "t"), false, hangUp, io.EOF},
	} {
		t.Run(name, func(t *testing.T) {
			arrived, ended := make(chan struct{}), make(chan error, 1)
			broker := newFakeBroker(t, func(nc net.Conn, f frame) bool {
				if f.h.Key != c.request.Key() {
					return false
				}
				if c.answered {
					respond(nc, f, c.request.ResponseKind())
				}
				close(arrived)
				_, err := nc.Read(make([]byte, 1))
				ended <- err
				return true
			})
			s := newStandAt(t, []string{broker.addr()}, 1, localFunc(echo), func(cfg *gateway.Config) { cfg.Transactions = openGate{} })
			client := dialRaw(t, s.port(0))
			client.send(1, c.request)
			<-arrived
			if c.answered {
				client.receive(1, c.request)
			}
			c.end(s, client)
			require.ErrorIs(t, <-ended, c.want)
		})
	}
}
