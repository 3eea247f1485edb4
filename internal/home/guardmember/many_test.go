package guardmember

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// initialDelay is the default of Kafka's group.initial.rebalance.delay.ms.
const initialDelay = 3 * time.Second

var classicSpec = Spec{Topics: []string{"t"}}

// countedKafka counts what pools ask of a fake Kafka. That has no initial rebalance delay, so a connection holds back the response to each
// group's first join with a member id.
type countedKafka struct {
	*kfake.Cluster
	t        *testing.T
	network  bubble.Network
	security kafka.Security

	dials, joins, heartbeats atomic.Int32

	mu               sync.Mutex
	open, peak, most int // connections; the broker refuses those beyond most, unless that is 0
	joined           map[string]bool
}

func newCountedKafka(t *testing.T, opts ...kfake.Opt) *countedKafka {
	t.Helper()
	k := &countedKafka{t: t, joined: make(map[string]bool)}
	listen := kfake.ListenFn(func(network, addr string) (net.Listener, error) { return k.network.Listen(t.Context(), network, addr) })
	var err error
	k.Cluster, err = kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1), kfake.SeedTopics(2, "t", "u"), listen}, opts...)...)
	require.NoError(t, err)
	t.Cleanup(k.Close)
	return k
}

func (k *countedKafka) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	k.dials.Add(1)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.most > 0 && k.open >= k.most {
		return nil, syscall.ECONNRESET
	}
	nc, err := k.network.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	k.open++
	k.peak = max(k.peak, k.open)
	return &countedConn{Conn: nc, kafka: k}, nil
}

type countedConn struct {
	net.Conn
	kafka   *countedKafka
	delayed atomic.Bool
	closed  sync.Once
}

func (c *countedConn) Write(frame []byte) (int, error) {
	const clientIDAt = 14
	k := c.kafka
	if key := kmsg.Key(frame[5]); key == kmsg.Heartbeat {
		k.heartbeats.Add(1)
	} else if key == kmsg.JoinGroup {
		req := kmsg.JoinGroupRequest{Version: int16(frame[7])}
		err := req.ReadFrom(frame[clientIDAt+int(frame[clientIDAt-1])+1:]) // after the header's tags
		if err == nil && req.MemberID != "" && len(req.Protocols[0].Metadata) > 0 {
			k.joins.Add(1)
			k.mu.Lock()
			c.delayed.Store(!k.joined[req.Group])
			k.joined[req.Group] = true
			k.mu.Unlock()
		}
	}
	return c.Conn.Write(frame)
}

func (c *countedConn) Read(p []byte) (int, error) {
	if c.delayed.Swap(false) {
		time.Sleep(initialDelay)
	}
	return c.Conn.Read(p)
}

func (c *countedConn) Close() error {
	c.closed.Do(func() {
		c.kafka.mu.Lock()
		defer c.kafka.mu.Unlock()
		c.kafka.open--
	})
	return c.Conn.Close()
}

func (k *countedKafka) connections() (open, peak int) {
	bubble.Advance(time.Millisecond)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.open, k.peak
}

// newPool returns the pool of a daemon that may open so many files.
func (k *countedKafka) newPool(files int) *Pool {
	k.t.Helper()
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: k.ListenAddrs(), Ports: kafka.Ports{Host: "127.0.0.1", First: 1, Last: 3}, Security: k.security.WithDial(k.dial),
	}, zap.NewNop())
	require.NoError(k.t, err)
	directory.Start(k.t.Context())
	k.t.Cleanup(directory.Close)
	bubble.Advance(time.Second)
	pool, err := New(Config{Directory: directory, Logger: zap.NewNop(), Files: connlimit.JoinsWithin(files)})
	require.NoError(k.t, err)
	k.t.Cleanup(pool.Close)
	return pool
}

// delaysOf calls f for groups at once, and returns how many initial rebalance delays that took.
func delaysOf(t *testing.T, groups int, f func(group string) error) int {
	t.Helper()
	began := time.Now()
	var all errgroup.Group
	for i := range groups {
		all.Go(func() error { return f(fmt.Sprint("g", i)) })
	}
	require.NoError(t, all.Wait())
	return int(time.Since(began) / initialDelay)
}

func joinAll(t *testing.T, pool *Pool, groups int) (delays int) {
	t.Helper()
	return delaysOf(t, groups, func(group string) error { return pool.Join(t.Context(), group, classicSpec, nil) })
}

// shared is ample for the connections of a directory and a pool that do not depend on the number of groups.
const shared = 8

func TestJoinsFollowTheWaitingGroupsWithinTheLimits(t *testing.T) {
	for name, c := range map[string]struct {
		files, groups, delays, peak int
		settings                    kafka.BrokerSettings
		hidden                      int
	}{
		"no limit":              {files: connlimit.Unlimited, groups: 300, delays: 1, peak: 300 + maxDials},
		"few files":             {files: 256, groups: 100, delays: 4, peak: 28},
		"a broker's limit":      {files: connlimit.Unlimited, groups: 100, delays: 5, peak: 22, settings: kafka.BrokerSettings{connlimit.PerIPKey: {"100"}}},
		"a limit that it hides": {files: connlimit.Unlimited, groups: 100, delays: 4, peak: 30, hidden: 30},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				k := newCountedKafka(t)
				pool := k.newPool(c.files)
				pool.cfg.Directory.SetGroupSettings(c.settings)
				require.NoError(t, pool.Join(t.Context(), "first", classicSpec, nil)) // it opens the shared connections
				k.mu.Lock()
				k.most = c.hidden
				k.mu.Unlock()
				require.LessOrEqual(t, joinAll(t, pool, c.groups), c.delays)
				open, peak := k.connections()
				require.LessOrEqual(t, open, shared)
				require.LessOrEqual(t, peak, c.peak+shared)
				require.EqualValues(t, 1+c.groups, k.joins.Load())
			})
		})
	}
}

func TestEachBrokerAndEachPausingGroupGetsAConnection(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		k := newCountedKafka(t, kfake.NumBrokers(2))
		joins, addrs := k.newPool(128).joins, k.ListenAddrs()
		var crowd sync.WaitGroup
		for range 100 {
			crowd.Go(func() {
				joins.with(t.Context(), addrs[0], delayed, func(*kafka.BareConn) error { time.Sleep(initialDelay); return nil })
			})
		}
		bubble.Advance(time.Second)
		nothing := func(*kafka.BareConn) error { return nil }
		require.Zero(t, delaysOf(t, 5, func(string) error { return joins.with(t.Context(), addrs[0], prompt, nothing) }))
		require.Zero(t, delaysOf(t, 5, func(string) error { return joins.with(t.Context(), addrs[1], delayed, nothing) }))

		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, joins.with(impatient, addrs[0], delayed, nothing), context.DeadlineExceeded)
		require.Error(t, joins.with(t.Context(), "127.0.0.1:1", prompt, nothing))
		crowd.Wait()
		bubble.Advance(time.Second)
		require.Zero(t, joins.open)
		require.Empty(t, joins.brokers)
	})
}

func TestDialsGoOnAfterARefusal(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const waiting = 100
		k := newCountedKafka(t)
		joins := k.newPool(connlimit.Unlimited).joins
		k.mu.Lock()
		k.most = k.open + 10
		k.mu.Unlock()
		var lent atomic.Int32
		for range waiting {
			go joins.with(t.Context(), k.ListenAddrs()[0], delayed, func(*kafka.BareConn) error {
				lent.Add(1)
				<-t.Context().Done()
				return nil
			})
		}
		bubble.Advance(dialPause / 2)
		before := k.dials.Load()
		bubble.Advance(10 * dialPause)
		require.LessOrEqual(t, int(k.dials.Load()-before), 10, "at a broker's limit")
		k.mu.Lock()
		k.most = 0
		k.mu.Unlock()
		bubble.Advance(dialPause)
		require.EqualValues(t, waiting, lent.Load())
	})
}

func TestJoinsLogIn(t *testing.T) {
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256"} {
		t.Run(mechanism, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				k := newCountedKafka(t, kfake.EnableSASL(), kfake.Superuser(mechanism, "daemon", "secret"))
				var password atomic.Pointer[string]
				password.Store(new("secret"))
				k.security = kafka.Security{
					Protocol: "SASL_PLAINTEXT", Mechanism: mechanism, Username: "daemon", PasswordFrom: new(func() string { return *password.Load() }),
				}
				pool := k.newPool(connlimit.Unlimited)
				joinAll(t, pool, 2)
				password.Store(new("wrong"))
				require.ErrorContains(t, pool.Join(t.Context(), "late", classicSpec, nil), "cannot connect")
			})
		})
	}
}

// elect resumes groups in a new pool, watches them for a while, and returns the joins and dials of that.
func (k *countedKafka) elect(old *Pool, groups int, spec Spec) (next *Pool, joins, dials int) {
	k.t.Helper()
	old.Close()
	next = k.newPool(connlimit.Unlimited)
	joinsBefore, dialsBefore := k.joins.Load(), k.dials.Load()
	k.heartbeats.Store(0)
	delaysOf(k.t, groups, func(group string) error { return next.Resume(k.t.Context(), group, spec) })
	if k.joins.Load() == joinsBefore {
		require.EqualValues(k.t, groups, k.heartbeats.Load())
	}
	bubble.Advance(3 * heartbeatInterval)
	for i := range groups {
		status := next.Status(fmt.Sprint("g", i))
		require.True(k.t, status.Held)
		require.WithinDuration(k.t, time.Now().Add(status.Session), status.Until, 2*heartbeatInterval)
	}
	return next, int(k.joins.Load() - joinsBefore), int(k.dials.Load() - dialsBefore)
}

func TestAnElectionCostsOneHeartbeatForEachGroup(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const groups = 30
		k := newCountedKafka(t)
		pool := k.newPool(connlimit.Unlimited)
		for range 3 { // Kafka's generations rise with each start
			joinAll(t, pool, groups)
			for range 2 {
				var joins, dials int
				pool, joins, dials = k.elect(pool, groups, classicSpec)
				require.Zero(t, joins)
				require.LessOrEqual(t, dials, shared)
			}
			delaysOf(t, groups, func(group string) error { return pool.Leave(t.Context(), group) })
		}
	})
}

// joinOnce gives a member of the group g0 another subscription.
func (k *countedKafka) joinOnce(pool *Pool, memberID string, subscription kmsg.ConsumerMemberMetadata) {
	k.t.Helper()
	conn, err := pool.cfg.Directory.DialBare(k.t.Context(), k.ListenAddrs()[0], ClientID)
	require.NoError(k.t, err)
	defer conn.Close()
	req := kmsg.JoinGroupRequest{
		Group: "g0", MemberID: memberID, ProtocolType: "consumer", SessionTimeoutMillis: 45000, RebalanceTimeoutMillis: rebalanceMillis,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
	joined, err := req.RequestWith(k.t.Context(), conn.As(ClientID))
	require.NoError(k.t, err)
	require.Zero(k.t, joined.ErrorCode)
	assign := kmsg.SyncGroupRequest{Group: "g0", MemberID: memberID, Generation: joined.Generation}
	synced, err := assign.RequestWith(k.t.Context(), conn.As(ClientID))
	require.NoError(k.t, err)
	require.Zero(k.t, synced.ErrorCode)
}

func TestAResumedGuardMemberRejoinsOnlyIfItMust(t *testing.T) {
	held := []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: []int32{0, 1}}}
	rejoin := func(k *countedKafka, pool *Pool, version int16, generation int32) {
		own, _ := pool.Identity("g0")
		pool.Forget("g0")
		k.joinOnce(pool, own.MemberID, kmsg.ConsumerMemberMetadata{Version: version, Topics: []string{"t"}, OwnedPartitions: held, Generation: generation})
	}
	for name, c := range map[string]struct {
		before func(*countedKafka, *Pool)
		spec   Spec
	}{
		"it has joined under v0.5.0":   {func(k *countedKafka, p *Pool) { rejoin(k, p, 1, 0) }, classicSpec},
		"its generation is far off":    {func(k *countedKafka, p *Pool) { rejoin(k, p, 2, 1000) }, classicSpec},
		"the group has a new topic":    {func(*countedKafka, *Pool) {}, Spec{Topics: []string{"t", "u"}}},
		"the group has a new assignor": {func(*countedKafka, *Pool) {}, Spec{Topics: []string{"t"}, Assignors: []string{"range", "own"}}},
		"the coordinator has loaded the group": {func(k *countedKafka, _ *Pool) {
			k.ControlKey(int16(kmsg.JoinGroup), func(msg kmsg.Request) (kmsg.Response, error, bool) {
				resp := msg.ResponseKind().(*kmsg.JoinGroupResponse)
				resp.ErrorCode = kerr.InconsistentGroupProtocol.Code
				return resp, nil, len(msg.(*kmsg.JoinGroupRequest).Protocols) == 1
			})
		}, classicSpec},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				k := newCountedKafka(t)
				pool := k.newPool(connlimit.Unlimited)
				joinAll(t, pool, 1)
				c.before(k, pool)
				pool, joins, _ := k.elect(pool, 1, c.spec)
				require.Positive(t, joins)
				require.False(t, pool.Status("g0").Contested)
				_, joins, _ = k.elect(pool, 1, c.spec)
				require.Zero(t, joins, "at the next election")
			})
		})
	}
}

func TestAShortenedSessionKeepsItsLeaseAfterAnElection(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const longest = 30 * time.Second
		k := newCountedKafka(t, kfake.GroupMaxSessionTimeout(longest))
		pool := k.newPool(connlimit.Unlimited)
		joinAll(t, pool, 1)
		pool, _, _ = k.elect(pool, 1, classicSpec)
		require.Equal(t, longest, pool.Status("g0").Session)
	})
}

func TestTheGuardMemberOfAnotherInstallationIsNotResumed(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		k := newCountedKafka(t)
		theirs, ours := k.newPool(connlimit.Unlimited), k.newPool(connlimit.Unlimited)
		theirs.cfg.Owner = func(string) Owner { return Owner{Mark: 1} }
		ours.cfg.Owner = func(string) Owner { return Owner{Mark: 2} }
		joinAll(t, theirs, 1)
		require.ErrorIs(t, ours.Resume(t.Context(), "g0", classicSpec), ErrLost)
		require.EqualValues(t, 1, k.joins.Load())
	})
}
