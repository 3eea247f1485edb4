package gateway_test

import (
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// guard is a fake broker that logs everybody in and says what a test wants of the permission to read groups.
type guard struct {
	*fakeBroker

	mu     sync.Mutex
	code   int16 // of Heartbeat, which is the question
	open   bool  // there is no authorizer
	silent bool  // questions wait for the next one that is answered
	held   []func()
	asked  int
	lists  int // questions whether there is an authorizer
	shook  int // handshakes; all but the first are refused, as by a broker without re-authentication
	once   bool
}

func newGuard(t testing.TB) *guard { return newGuardAt(t, "127.0.0.1:0") }

func newGuardAt(t testing.TB, addr string) *guard {
	g := &guard{code: 25}
	g.fakeBroker = newFakeBrokerAt(t, addr, g.answer)
	return g
}

func (g *guard) answer(nc net.Conn, f frame) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	req := kmsg.RequestForKey(f.h.Key)
	req.SetVersion(f.h.Version)
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.SASLHandshakeResponse:
		r.SupportedMechanisms = []string{"PLAIN"}
		if g.shook++; g.once && g.shook > 1 {
			r.ErrorCode = 34
		}
	case *kmsg.SASLAuthenticateResponse:
		if g.once && g.shook > 1 {
			r.ErrorCode = 34
		}
	case *kmsg.DescribeACLsResponse:
		g.lists++
		if r.ErrorCode = 31; g.open {
			r.ErrorCode = 54
		}
	case *kmsg.HeartbeatResponse:
		g.asked++
		g.held = append(g.held, func() {
			r.ErrorCode = g.code
			respond(nc, f, r)
		})
		if !g.silent {
			g.release()
		}
		return true
	}
	respond(nc, f, resp)
	return true
}

func (g *guard) release() {
	for _, answer := range g.held {
		answer()
	}
	g.held = nil
}

// say sets what is answered from now on, also to questions that wait.
func (g *guard) say(code int16) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.code, g.silent = code, false
	g.release()
}

func (g *guard) hush() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.silent = true
}

func (g *guard) questions() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.asked
}

const testCache = 50 * time.Millisecond

func newGuardedStand(t testing.TB, g *guard, sasl bool, mode gateway.RightsMode) *stand {
	t.Helper()
	return newStandAt(t, []string{g.addr()}, 1, localFunc(echo), func(c *gateway.Config) {
		c.SASL, c.Rights = sasl, gateway.Rights{Mode: mode, Cache: testCache}
	})
}

// login logs a raw client in; it may be called again on the same connection.
func (c *rawClient) login(corr int32) *rawClient {
	c.t.Helper()
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, "PLAIN"
	c.ask(corr, handshake)
	auth := kmsg.NewPtrSASLAuthenticateRequest()
	auth.Version, auth.SASLAuthBytes = 2, []byte("\x00alice\x00secret")
	c.ask(corr+1, auth)
	return c
}

func (c *rawClient) beat(corr int32) int16 {
	c.t.Helper()
	return c.ask(corr, newHeartbeat()).(*kmsg.HeartbeatResponse).ErrorCode
}

// beatUntil sends heartbeats until one gets a code, and returns how many did not.
func (c *rawClient) beatUntil(code int16) (others int) {
	c.t.Helper()
	for end := time.Now().Add(testTimeout); time.Now().Before(end); others++ {
		if c.beat(int32(others)) == code {
			return others
		}
		bubble.Advance(testCache / 10)
	}
	c.t.Fatalf("no heartbeat got %d", code)
	return 0
}

func TestPermissionsAreProbedOnTheClientsConnection(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		s := newGuardedStand(t, g, true, gateway.RightsKafka)
		g.say(30)
		c := dialRaw(t, s.port(0)).login(1)
		require.Equal(t, int16(30), c.beat(3))
		g.say(25)
		c.beatUntil(0) // a refusal is not believed for long
		g.say(30)
		c.beatUntil(30) // nor is a permission for ever
	})
}

// TestHeartbeatsDoNotWaitForKafka: a permission that is known is asked for anew in time, and counts until Kafka says otherwise.
func TestHeartbeatsDoNotWaitForKafka(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		s := newGuardedStand(t, g, true, gateway.RightsKafka)
		c := dialRaw(t, s.port(0)).login(1)
		require.Zero(t, c.beat(3))
		g.hush()
		asked := g.questions()
		for begin := time.Now(); g.questions() == asked || time.Since(begin) < 3*testCache; bubble.Advance(testCache / 10) {
			require.Zero(t, c.beat(4))
		}
		require.Equal(t, asked+1, g.questions(), "one question is enough")
		g.say(30)
		c.beatUntil(30)
	})
}

// TestProbeResponsesNeverReachTheClient: whichever goroutine reads them, the client gets its own answers only, in its order.
func TestProbeResponsesNeverReachTheClient(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		s := newStandAt(t, []string{g.addr()}, 1, localFunc(echo), func(c *gateway.Config) {
			c.SASL, c.Rights = true, gateway.Rights{Mode: gateway.RightsKafka, Cache: time.Microsecond}
		})
		random := rand.New(rand.NewPCG(1, 2))
		c := dialRaw(t, s.port(0)).login(1)
		for range 100 {
			bubble.Advance(time.Duration(random.IntN(1500)) * time.Nanosecond) // the verdict is fresh, due for renewal, or expired
			reqs := make([]kmsg.Request, 1+random.IntN(20))
			for i := range reqs {
				if reqs[i] = newHeartbeat(); random.IntN(2) == 0 {
					init := kmsg.NewPtrInitProducerIDRequest()
					init.Version = 2
					reqs[i] = init
				}
				c.send(int32(i), reqs[i])
			}
			for i := range reqs {
				c.receive(int32(i), reqs[i])
			}
		}
	})
}

// TestMembersStayWhileKafkaIsAway: what Kafka has said counts until it is back, and then the client has to log in again.
func TestMembersStayWhileKafkaIsAway(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		s := newGuardedStand(t, g, true, gateway.RightsKafka)
		c := dialRaw(t, s.port(0)).login(1)
		require.Zero(t, c.beat(3))
		g.close()
		for begin := time.Now(); time.Since(begin) < 3*testCache; bubble.Advance(testCache / 10) {
			require.Zero(t, c.beat(4))
		}
		other := newHeartbeat()
		other.Group = "of which Kafka has said nothing"
		require.Equal(t, int16(16), c.ask(5, other).(*kmsg.HeartbeatResponse).ErrorCode, "never a refusal")

		back := newGuardAt(t, g.addr())
		back.say(30)
		for err := error(nil); err == nil; bubble.Advance(testCache / 10) { // until it is closed
			c.send(6, newHeartbeat())
			_, err = c.read()
		}
		require.Equal(t, int16(30), dialRaw(t, s.port(0)).login(7).beat(9), "the permission was taken away meanwhile")
	})
}

// TestLoginAgainWhereThatIsNotDone: a broker without re-authentication says no to it and goes on, and the client stays who it was.
func TestLoginAgainWhereThatIsNotDone(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		g.once = true
		c := dialRaw(t, newGuardedStand(t, g, true, gateway.RightsKafka).port(0)).login(1)
		require.Zero(t, c.beat(3))
		handshake := kmsg.NewPtrSASLHandshakeRequest()
		handshake.Version, handshake.Mechanism = 1, "PLAIN"
		require.Equal(t, int16(34), c.ask(4, handshake).(*kmsg.SASLHandshakeResponse).ErrorCode)
		require.Zero(t, c.beat(5))
		auth := kmsg.NewPtrSASLAuthenticateRequest()
		auth.Version = 2
		require.Equal(t, int16(34), c.ask(6, auth).(*kmsg.SASLAuthenticateResponse).ErrorCode)
		require.Zero(t, c.beat(7))
	})
}

// TestRequestsPipelinedBehindTheLogin: they wait for the broker's word, as at a broker.
func TestRequestsPipelinedBehindTheLogin(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		c := dialRaw(t, newGuardedStand(t, newGuard(t), true, gateway.RightsKafka).port(0))
		handshake := kmsg.NewPtrSASLHandshakeRequest()
		handshake.Version, handshake.Mechanism = 1, "PLAIN"
		auth := kmsg.NewPtrSASLAuthenticateRequest()
		auth.Version, auth.SASLAuthBytes = 2, []byte("\x00alice\x00secret")
		reqs := []kmsg.Request{handshake, auth, newHeartbeat(), handshake, auth, newHeartbeat()}
		for i, req := range reqs {
			c.send(int32(i), req)
		}
		for i, req := range reqs {
			if resp, ok := c.receive(int32(i), req).(*kmsg.HeartbeatResponse); ok {
				require.Zero(t, resp.ErrorCode)
			}
		}
	})
}

func TestReauthenticationClearsCachedPermissions(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		s := newStandAt(t, []string{g.addr()}, 1, localFunc(echo), func(c *gateway.Config) {
			c.SASL, c.Rights = true, gateway.Rights{Mode: gateway.RightsKafka, Cache: time.Hour}
		})
		c := dialRaw(t, s.port(0)).login(1)
		require.Zero(t, c.beat(3))
		g.say(30)
		require.Zero(t, c.beat(4))
		c.login(5)
		require.Equal(t, int16(30), c.beat(7))
	})
}

// TestAnonymousClientsShareCachedPermissions: they are one user to Kafka, which is asked once, and its word outlives the daemon.
func TestAnonymousClientsShareCachedPermissions(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		keep := func(c *gateway.Config) { c.Rights = gateway.Rights{Mode: gateway.RightsKafka, Cache: time.Hour} }
		s := newStandAt(t, []string{g.addr()}, 1, localFunc(echo), keep)
		for range 3 {
			require.Zero(t, dialRaw(t, s.port(0)).beat(1))
		}
		require.Equal(t, 1, g.questions())
		kept := s.srv.KnownRights()
		require.JSONEq(t, `{"format":1,"unguarded":false,"allowed":[{"kind":"group","operation":"READ","name":"g"}]}`, string(kept))

		brokers := s.dir.Known().Snapshot()
		g.close()
		later := restart(t, brokers, kept, keep)
		require.Zero(t, dialRaw(t, later).beat(1))
		other := newHeartbeat()
		other.Group = "unheard of"
		require.Equal(t, int16(16), dialRaw(t, later).ask(1, other).(*kmsg.HeartbeatResponse).ErrorCode, "never a refusal")
	})
}

// restart starts another gateway with what an earlier one knew, while Kafka is away, and returns its address.
func restart(t *testing.T, brokers, kept []byte, edit func(*gateway.Config)) string {
	t.Helper()
	first := freePorts(t, 2)
	ports := gateway.Ports{Host: "127.0.0.1", First: first + 1, Last: first + 1}
	dir := gateway.OpenDirectory(t, gateway.DirectoryConfig{Seeds: []string{"127.0.0.1:1"}, Ports: ports}, zap.NewNop())
	require.NoError(t, dir.Known().Restore(brokers))
	cfg := gateway.Config{Listen: "127.0.0.1:0", Ports: ports}
	edit(&cfg)
	srv := gateway.OpenServer(t, cfg, dir, gateway.Always(localFunc(echo)), zap.NewNop())
	require.NoError(t, srv.RestoreRights(kept))
	require.NoError(t, srv.Start())
	return srv.Addr().String()
}

func TestKafkaWithoutAnAuthorizerIsAskedNothingElse(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		g.open = true
		s := newGuardedStand(t, g, false, gateway.RightsKafka)
		c := dialRaw(t, s.port(0))
		require.Zero(t, c.beat(1))
		require.Zero(t, g.questions())
		g.mu.Lock()
		g.open, g.code = false, 30
		g.mu.Unlock()
		c.beatUntil(30)
	})
}

func TestNoStoredPermissionsAllowEverything(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		keep := func(c *gateway.Config) { c.Rights = gateway.Rights{Mode: gateway.RightsKafka, Cache: time.Hour} }
		s := newStandAt(t, []string{g.addr()}, 1, localFunc(echo), keep)
		brokers := s.dir.Known().Snapshot()
		g.close()
		require.Zero(t, dialRaw(t, restart(t, brokers, nil, keep)).beat(1), "it has kept nothing, and let everybody do everything")
	})
}

func TestRestoreRightsRefusesWhatItDoesNotKnow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		s := newGuardedStand(t, g, false, gateway.RightsKafka)
		for text, want := range map[string]string{
			``:             "cannot read the stored permissions",
			`{"format":2}`: "format 2",
			`{"format":1,"allowed":[{"kind":"group","operation":"WRITE","name":"g"}]}`: "unknown operation",
		} {
			require.ErrorContains(t, s.srv.RestoreRights([]byte(text)), want)
		}
	})
}

// TestLogMode: everybody is served, and the log names once who would not be.
func TestLogMode(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		g.code = 30
		core, lines := observer.New(zap.WarnLevel)
		s := newStandAt(t, []string{g.addr()}, 1, localFunc(echo), nil)
		cfg := gateway.Config{Listen: "127.0.0.1:0", Ports: gateway.Ports{Host: "127.0.0.1", First: freePorts(t, 1)}, SASL: true}
		cfg.Ports.Last = cfg.Ports.First
		cfg.Rights = gateway.Rights{Mode: gateway.RightsLog, Cache: testCache}
		srv := gateway.OpenServer(t, cfg, s.dir, gateway.Always(localFunc(echo)), zap.New(core))
		require.NoError(t, srv.Start())
		c := dialRaw(t, srv.Addr().String()).login(1)
		asked := g.questions()
		for i := int32(3); g.questions() < asked+3; i++ {
			require.Zero(t, c.beat(i))
			bubble.Advance(testCache)
		}
		for range 2 {
			other := newHeartbeat()
			other.Group = "other"
			require.Zero(t, c.ask(1, other).(*kmsg.HeartbeatResponse).ErrorCode)
		}
		found := lines.FilterMessageSnippet("Kafka would refuse this").All()
		require.Len(t, found, 2)
		require.Equal(t, "other", found[1].ContextMap()["name"])
		require.Equal(t, map[string]any{"client": "user alice", "lacks": "READ", "on": "group", "name": "g"}, found[0].ContextMap())
	})
}

// TestKafkaIsAskedOnANewConnection: the daemon's own may have ended since it was used last, as when Kafka was away, which says nothing of
// Kafka. No client is sent away for that.
func TestKafkaIsAskedOnANewConnection(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		c := dialRaw(t, newGuardedStand(t, g, false, gateway.RightsKafka).port(0))
		for i := range int32(5) {
			req := newHeartbeat()
			req.Group = string('a' + i)
			require.Zero(t, c.ask(i, req).(*kmsg.HeartbeatResponse).ErrorCode, "group %s", req.Group)
			g.cut()
		}
	})
}
