package gateway_test

import (
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/wire"
)

// parkedJoins serves own requests, and keeps joins until they are released.
type parkedJoins chan *wire.Request

func (p parkedJoins) Serve(r *wire.Request) {
	if _, ok := r.Msg.(*kmsg.JoinGroupRequest); ok {
		p <- r
		return
	}
	echo(r)
}

func newJoin() *kmsg.JoinGroupRequest {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Version, req.Group = 5, "g"
	return req
}

// loginRequests are what a client sends to log in by PLAIN.
func loginRequests() []kmsg.Request {
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, "PLAIN"
	auth := kmsg.NewPtrSASLAuthenticateRequest()
	auth.Version, auth.SASLAuthBytes = 2, []byte("\x00alice\x00secret")
	return []kmsg.Request{handshake, auth}
}

// TestLoginAgainDuringAJoin: the join was allowed, and is answered in its turn; what comes behind the login has the permissions of that.
func TestLoginAgainDuringAJoin(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g, joins := newGuard(t), make(parkedJoins, 1)
		s := newStandAt(t, []string{g.addr()}, 1, joins, func(c *gateway.Config) {
			c.SASL, c.Rights = true, gateway.Rights{Mode: gateway.RightsKafka, Cache: time.Hour}
		})
		c := dialRaw(t, s.port(0)).login(1)
		reqs := append([]kmsg.Request{newJoin()}, append(loginRequests(), newHeartbeat())...)
		c.send(0, reqs[0])
		parked := <-joins
		g.say(30)
		for i, req := range reqs[1:] {
			c.send(int32(i+1), req)
		}
		parked.Reply(parked.Msg.ResponseKind())
		require.Zero(t, c.receive(0, reqs[0]).(*kmsg.JoinGroupResponse).ErrorCode)
		require.Zero(t, c.receive(1, reqs[1]).(*kmsg.SASLHandshakeResponse).ErrorCode)
		require.Zero(t, c.receive(2, reqs[2]).(*kmsg.SASLAuthenticateResponse).ErrorCode)
		require.Equal(t, int16(30), c.receive(3, reqs[3]).(*kmsg.HeartbeatResponse).ErrorCode)
	})
}

// exchanges tells whether connections are in the middle of a login, where a broker answers nothing else.
type exchanges struct {
	mu    sync.Mutex
	going map[net.Conn]bool
	amid  int // requests in the middle of one
}

func (e *exchanges) see(nc net.Conn, key int16) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch key {
	case int16(kmsg.SASLHandshake):
		e.going[nc] = true
	case int16(kmsg.SASLAuthenticate):
		e.going[nc] = false
	default:
		if e.going[nc] {
			e.amid++
		}
	}
}

// TestNoProbeDuringALogin: permissions that are due to be asked for wait until the client has logged in again, however its requests come. A
// broker would answer with an error about the login (34), which says nothing of the permission.
func TestNoProbeDuringALogin(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := &guard{code: 25}
		seen := exchanges{going: make(map[net.Conn]bool)}
		g.fakeBroker = newFakeBroker(t, func(nc net.Conn, f frame) bool {
			seen.see(nc, f.h.Key)
			return g.answer(nc, f)
		})
		s := newStandAt(t, []string{g.addr()}, 1, localFunc(echo), func(c *gateway.Config) {
			c.SASL, c.Rights = true, gateway.Rights{Mode: gateway.RightsKafka, Cache: time.Microsecond}
		})
		c := dialRaw(t, s.port(0)).login(1)
		random := rand.New(rand.NewPCG(3, 4))
		for range 50 {
			var reqs []kmsg.Request
			for range random.IntN(4) {
				reqs = append(reqs, newHeartbeat())
			}
			reqs = append(append(reqs, loginRequests()...), newHeartbeat())
			together := random.IntN(2) == 0 // or each after the answer to the one before
			receive := func(i int) {
				bubble.Advance(time.Microsecond * 3 / 4) // a renewal is due
				if beat, ok := c.receive(int32(i), reqs[i]).(*kmsg.HeartbeatResponse); ok {
					require.Zero(t, beat.ErrorCode)
				}
			}
			for i, req := range reqs {
				if c.send(int32(i), req); !together {
					receive(i)
				}
			}
			for i := range reqs {
				if together {
					receive(i)
				}
			}
		}
		require.Positive(t, g.questions())
		seen.mu.Lock()
		defer seen.mu.Unlock()
		require.Zero(t, seen.amid, "requests in the middle of a login")
	})
}

// TestJoinsWaitForASlowAuthorizer, and the heartbeats of who has joined do not, however long each answer takes.
func TestJoinsWaitForASlowAuthorizer(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g, joins := newGuard(t), make(parkedJoins, 1)
		s := newStandAt(t, []string{g.addr()}, 1, joins, func(c *gateway.Config) {
			c.SASL, c.Rights = true, gateway.Rights{Mode: gateway.RightsKafka, Cache: testCache}
		})
		c := dialRaw(t, s.port(0)).login(1)
		g.hush()
		c.send(3, newJoin())
		synctest.Wait()
		require.Equal(t, 1, g.questions())
		require.Empty(t, joins, "nobody has allowed it")
		g.say(25)
		parked := <-joins
		parked.Reply(parked.Msg.ResponseKind())
		require.Zero(t, c.receive(3, newJoin()).(*kmsg.JoinGroupResponse).ErrorCode)
		for range 3 {
			g.hush()
			for asked, behind := g.questions(), 0; behind < 3; bubble.Advance(testCache / 10) {
				require.Zero(t, c.beat(4))
				if g.questions() > asked {
					behind++ // answered while the authorizer thinks
				}
			}
			g.say(25)
		}
	})
}
