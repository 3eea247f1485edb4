package gateway_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// A producer without idempotence repeats the records of each Produce whose answer it misses.
func TestAStopLosesNoAnswerToAProduce(t *testing.T) {
	produce := newProduce(7, 1, "orders")
	large := newProduce(7, 1, "orders")
	large.Topics[0].Partitions[0].Records = make([]byte, 1000)
	next := kmsg.NewRequestFormatter().AppendRequest(nil, large, 2)
	for name, tc := range map[string]struct {
		before, after  []byte // what the client sends before and after the stop begins
		drain, holdFor time.Duration
	}{
		"the broker is slow":           {drain: time.Millisecond, holdFor: 100 * time.Millisecond},
		"the client goes on sending":   {drain: time.Hour, after: next},
		"the next request is half way": {drain: time.Hour, before: next[:500], after: next[500:]},
	} {
		test := func(t *testing.T) {
			held := make(chan func(), 2)
			broker := newFakeBroker(t, func(nc net.Conn, f frame) bool {
				held <- func() { respond(nc, f, produce.ResponseKind()) }
				return true
			})
			s := newStandAt(t, []string{broker.addr()}, 1, localFunc(echo), func(c *gateway.Config) { c.Wire.DrainTimeout = tc.drain })
			c := dialRaw(t, s.port(0))
			_, err := c.nc.Write(append(kmsg.NewRequestFormatter().AppendRequest(nil, produce, 1), tc.before...))
			require.NoError(t, err)
			answer := <-held

			stopped := make(chan error, 1)
			go func() { stopped <- s.srv.Shutdown(t.Context()) }()
			bubble.Await(t, "the drain", func() bool { // the ports close once all connections drain
				nc, err := gateway.Dial(t, s.port(0))
				return err != nil || nc.Close() != nil
			})
			_, err = c.nc.Write(tc.after)
			require.NoError(t, err)
			time.AfterFunc(tc.holdFor, answer)

			c.receive(1, produce)
			_, err = c.read()
			require.ErrorIs(t, err, io.EOF, "a client that meets a reset drops the answers that it has not read")
			require.NoError(t, c.nc.Close())
			require.NoError(t, <-stopped)
		}
		t.Run(name, func(t *testing.T) {
			if tc.holdFor > 0 {
				inBubble(t, test)
			} else {
				test(t) // only TCP resets a connection that is closed with unread bytes
			}
		})
	}
}
