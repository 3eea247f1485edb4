// Package guardmember_test checks the behaviour of a real Kafka on which the guard member relies.
package guardmember_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	partitions = 4
	session    = 20 * time.Second
	// rebalanceTimeout is that of the consumers. The guard member holds them off for longer.
	rebalanceTimeout = 2 * time.Second
)

var (
	groups    atomic.Int32
	protocols = map[string][]kgo.Opt{
		"eager":           {kgo.Balancers(kgo.RangeBalancer())},
		"cooperative":     {},
		"static":          {kgo.InstanceID("pod-0")},
		"consumer":        {kgo.ServerSideBalancer()},
		"consumer-static": {kgo.ServerSideBalancer(), kgo.InstanceID("pod-0")},
	}
)

func startKafka(t *testing.T, brokers int, policy string) *realkafka.Cluster {
	return testbed.StartKafka(t, realkafka.Options{Version: realkafka.Version, Brokers: brokers, OneController: true, Properties: testbed.Properties(map[string]string{
		"group.initial.rebalance.delay.ms":         "0",
		"group.consumer.migration.policy":          policy,
		"group.consumer.session.timeout.ms":        fmt.Sprint(session.Milliseconds()),
		"group.consumer.min.session.timeout.ms":    fmt.Sprint(session.Milliseconds()),
		"group.consumer.heartbeat.interval.ms":     "500",
		"group.consumer.min.heartbeat.interval.ms": "500",
	})})
}

// network counts the open connections of a client, and can cut them.
type network struct {
	open      atomic.Int32
	cut       atomic.Bool
	joinsLeft atomic.Int32 // if positive, the cut begins with that JoinGroup
}

type conn struct {
	net.Conn
	network *network
	closed  sync.Once
}

func (n *network) dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, kind, addr)
	if err != nil {
		return nil, err
	}
	n.open.Add(1)
	return &conn{Conn: c, network: n}, nil
}

func (c *conn) Write(b []byte) (int, error) {
	if key := kmsg.Key(binary.BigEndian.Uint16(b[4:])); key == kmsg.JoinGroup && c.network.joinsLeft.Add(-1) == 0 {
		c.network.cut.Store(true)
	}
	if c.network.cut.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (c *conn) Close() error {
	c.closed.Do(func() { c.network.open.Add(-1) })
	return c.Conn.Close()
}

// scene is a group and a topic of the same name, and a leader's pool.
type scene struct {
	*testbed.Bed
	network   network
	directory *kafka.Directory
	pool      *guardmember.Pool
	spec      guardmember.Spec
	leaves    atomic.Bool // the guard member is soon to leave
}

func newScene(t *testing.T, k *realkafka.Cluster) *scene {
	s := &scene{Bed: &testbed.Bed{T: t, Kafka: k, Topic: fmt.Sprint("g", groups.Add(1))}}
	s.Direct = s.Producer()
	s.CreateTopic(s.Topic, testbed.Topic{Partitions: partitions})
	s.spec = guardmember.Spec{Topics: []string{s.Topic}, Session: session}
	var err error
	s.directory, err = kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: []string{k.Broker(1).Addr}, Ports: kafka.Ports{Host: "127.0.0.1", First: 20000, Last: 20031}, Security: kafka.Security{}.WithDial(s.network.dial),
	}, zap.NewNop())
	require.NoError(t, err)
	s.directory.Start(t.Context())
	t.Cleanup(s.directory.Close)
	s.newLeader()
	s.awaitMembers(0)
	return s
}

func (s *scene) newLeader() {
	if s.pool != nil {
		s.pool.Forget(s.Topic)
	}
	var err error
	s.pool, err = guardmember.New(guardmember.Config{Directory: s.directory, Logger: zap.NewNop(), Leaves: func(string) bool { return s.leaves.Load() }})
	require.NoError(s.T, err)
	s.T.Cleanup(s.pool.Close)
}

func (s *scene) join(consumer bool) {
	s.spec.Consumer = consumer
	require.NoError(s.T, s.pool.Join(s.T.Context(), s.Topic, s.spec, nil))
}

func (s *scene) resume() {
	s.T.Helper()
	s.newLeader()
	require.NoError(s.T, s.pool.Resume(s.T.Context(), s.Topic, s.spec))
}

func (s *scene) awaitMembers(n int) (members []guardmember.Member) {
	s.T.Helper()
	s.Await("the members", func(c *assert.CollectT) {
		g, err := s.pool.Describe(s.T.Context(), s.Topic)
		require.NoError(c, err)
		require.Len(c, g.Members, n)
		members = g.Members
	})
	return members
}

// holdFor waits until the lease has been renewed by d.
func (s *scene) holdFor(d time.Duration) {
	s.T.Helper()
	until := time.Now().Add(session + d)
	s.Await("the lease is renewed", func(c *assert.CollectT) { require.Greater(c, s.pool.Status(s.Topic).Until, until) })
}

func (s *scene) awaitContested() {
	s.T.Helper()
	s.Await("the newcomer is noticed", func(c *assert.CollectT) { require.True(c, s.pool.Status(s.Topic).Contested) })
}

func (s *scene) commitAs(member guardmember.Identity) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: s.Topic}
	topic.TopicID, _, _ = s.directory.LookupName(s.Topic)
	for p := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	req := kmsg.OffsetCommitRequest{Group: s.Topic, MemberID: member.MemberID, Generation: member.Generation, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	resp, err := req.RequestWith(s.T.Context(), s.Direct)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode) // Kafka refuses a sender for all partitions
}

func (s *scene) commit() {
	s.T.Helper()
	s.Await("the guard member commits", func(c *assert.CollectT) {
		member, held := s.pool.Identity(s.Topic)
		require.True(c, held)
		require.NoError(c, s.commitAs(member))
	})
}

type consumer struct {
	*kgo.Client
	network network
	granted atomic.Int32 // partitions of the scene's topic, ever
}

func (s *scene) consume(protocol, topic string) *consumer {
	c := new(consumer)
	c.Client = testbed.NewClient(s.T, s.Kafka.Broker(1).Addr, append([]kgo.Opt{
		kgo.ConsumerGroup(s.Topic), kgo.ConsumeTopics(topic), kgo.Dialer(c.network.dial), kgo.RequestRetries(1),
		kgo.RebalanceTimeout(rebalanceTimeout), kgo.RequestTimeoutOverhead(time.Minute), kgo.HeartbeatInterval(500 * time.Millisecond),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) {
			c.granted.Add(int32(len(got[s.Topic])))
		}),
	}, protocols[protocol]...)...)
	return c
}

func (s *scene) awaitGranted(c *consumer) {
	s.T.Helper()
	s.Await("the consumer gets all partitions", func(t *assert.CollectT) { require.GreaterOrEqual(t, int(c.granted.Load()), partitions) })
}

// release checks that a newcomer gets partitions only once the guard member leaves.
func (s *scene) release(newcomer *consumer) {
	s.T.Helper()
	s.awaitContested()
	s.holdFor(2 * rebalanceTimeout)
	s.commit()
	require.Zero(s.T, newcomer.granted.Load())
	require.NoError(s.T, s.pool.Leave(s.T.Context(), s.Topic))
	s.awaitGranted(newcomer)
}

// thereAndBack replaces a member and yields to a newcomer, with a new leader in each state.
func (s *scene) thereAndBack(first, second string) {
	t, ctx := s.T, s.T.Context()
	old := s.consume(first, s.Topic)
	s.awaitGranted(old)
	require.ErrorIs(t, s.pool.Join(ctx, s.Topic, s.spec, nil), guardmember.ErrNotAlone)
	old.network.cut.Store(true) // as if a gateway held its requests
	require.NoError(t, s.pool.Join(ctx, s.Topic, s.spec, []string{s.awaitMembers(1)[0].ID}))
	require.True(t, s.awaitMembers(1)[0].IsGuard())
	require.ErrorIs(t, s.commitAs(guardmember.Identity{Generation: -1}), kerr.UnknownMemberID, "a reset")
	s.commit()
	s.resume()
	s.holdFor(0)
	require.False(t, s.pool.Status(s.Topic).Contested)

	newcomer := s.consume(second, s.Topic)
	s.awaitContested()
	s.holdFor(2 * rebalanceTimeout)
	s.commit()
	s.resume()
	s.release(newcomer)
}

// unusedID ends a leader between its two JoinGroups. Kafka holds the next rebalance for the member id that it has given out.
func (s *scene) unusedID() {
	old := s.consume("eager", s.Topic)
	s.awaitGranted(old)
	old.network.cut.Store(true)
	remove := []string{s.awaitMembers(1)[0].ID}
	s.spec.Session = 2 * time.Minute
	s.network.joinsLeft.Store(2)
	require.Error(s.T, s.pool.Join(s.T.Context(), s.Topic, s.spec, remove))
	s.network.cut.Store(false)
	s.newLeader()
	s.awaitMembers(1)
	ctx, cancel := context.WithTimeout(s.T.Context(), s.spec.Session/2)
	defer cancel()
	require.NoError(s.T, s.pool.Join(ctx, s.Topic, s.spec, remove))
	require.Greater(s.T, time.Until(s.pool.Status(s.Topic).Until), s.spec.Session/2, "the lease")
}

func (s *scene) expiry() {
	s.network.cut.Store(true)
	newcomer := s.consume("cooperative", s.Topic)
	s.awaitGranted(newcomer)
	require.Less(s.T, s.pool.Status(s.Topic).Until, time.Now(), "the lease ends before the session")
	s.network.cut.Store(false)
	s.Await("the loss is noticed", func(c *assert.CollectT) { require.False(c, s.pool.Status(s.Topic).Held) })
	require.ErrorIs(s.T, s.pool.Resume(s.T.Context(), s.Topic, s.spec), guardmember.ErrLost)
}

func (s *scene) afterNewcomer(protocol string) *consumer {
	s.awaitContested()
	second := s.consume(protocol, s.Topic)
	s.awaitMembers(3)
	return second
}

// flap makes Kafka convert a classic guard member's group twice.
func (s *scene) flap() {
	first := s.consume("consumer", s.Topic)
	second := s.afterNewcomer("eager")
	first.Close()
	s.awaitMembers(2)
	require.Zero(s.T, first.granted.Load())
	s.release(second)
}

func (s *scene) changedTopics() {
	ctx, other := s.T.Context(), s.Topic+"-other"
	s.CreateTopic(other, testbed.Topic{})
	for _, topics := range [][]string{{other}, {s.Topic, other, "missing"}} {
		s.pool.Update(s.Topic, guardmember.Spec{Topics: topics})
		s.holdFor(3 * time.Second)
		require.Equal(s.T, topics, s.awaitMembers(1)[0].Topics)
	}
	_, err := s.Admin().DeleteTopic(ctx, other)
	require.NoError(s.T, err)
	_, err = s.Admin().CreatePartitions(ctx, partitions, s.Topic)
	require.NoError(s.T, err)
	s.holdFor(12 * time.Second)
	require.False(s.T, s.pool.Status(s.Topic).Contested)
	s.release(s.consume("consumer", s.Topic))
}

func TestNewcomersWait(t *testing.T) {
	k := startKafka(t, 1, "bidirectional")
	for _, pair := range [][2]string{
		{"eager", "cooperative"},
		{"cooperative", "eager"},
		{"static", "static"},
		{"eager", "consumer"},
		{"consumer", "consumer"},
		{"consumer", "eager"},
		{"consumer-static", "consumer-static"},
	} {
		t.Run(pair[0]+" then "+pair[1], func(t *testing.T) {
			t.Parallel()
			newScene(t, k).thereAndBack(pair[0], pair[1])
		})
	}
	for name, play := range map[string]func(*scene){
		"expiry": (*scene).expiry, "flap": (*scene).flap, "changed topics": (*scene).changedTopics,
	} {
		for _, protocol := range []string{"classic", "consumer"} {
			t.Run(name+" "+protocol, func(t *testing.T) {
				t.Parallel()
				s := newScene(t, k)
				s.join(protocol == "consumer")
				play(s)
			})
		}
	}
	t.Run("a leader dies with a member id", func(t *testing.T) {
		t.Parallel()
		newScene(t, k).unusedID()
	})
	t.Run("the broker's session caps the lease", func(t *testing.T) {
		s := newScene(t, k)
		s.spec.Session = time.Hour
		s.join(true)
		require.Less(t, time.Until(s.pool.Status(s.Topic).Until), session)
		require.Equal(t, session, s.pool.Status(s.Topic).Session)
	})
}

// The brokers convert no groups, so each guard member must have its members' protocol.
func TestCoordinatorMoves(t *testing.T) {
	k := startKafka(t, 2, "disabled")
	classic, modern := newScene(t, k), newScene(t, k)
	moveTo := func(broker int32) {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign("__consumer_offsets", 0, []int32{broker})
		_, err := classic.Admin().AlterPartitionAssignments(t.Context(), req)
		require.NoError(t, err)
		classic.Await("the coordinator has moved", func(c *assert.CollectT) {
			require.Equal(c, broker, classic.Admin().FindGroupCoordinators(t.Context(), classic.Topic)[classic.Topic].NodeID)
		})
		for _, s := range []*scene{classic, modern} {
			s.holdFor(time.Second)
			s.commit()
		}
	}
	classic.spec.Assignors = []string{"sticky"} // Kafka stores only this one, which the newcomer lacks
	classic.join(false)
	modern.join(true)
	moveTo(1)
	moveTo(2)
	require.False(t, classic.pool.Status(classic.Topic).Contested || modern.pool.Status(modern.Topic).Contested)
	first, second := classic.consume("eager", classic.Topic), modern.consume("consumer", modern.Topic)
	classic.awaitContested()
	modern.awaitContested()
	moveTo(1)
	classic.release(first)
	modern.release(second)
}

func TestThousandGroupsShareConnections(t *testing.T) {
	const n = 1000
	s := newScene(t, startKafka(t, 1, "bidirectional"))
	each := func(step string, f func(group string, spec guardmember.Spec) error) {
		var all errgroup.Group
		began := time.Now()
		for i := range n {
			all.Go(func() error {
				return f(fmt.Sprint("many", i), guardmember.Spec{Consumer: i%2 == 0, Topics: s.spec.Topics})
			})
		}
		require.NoError(t, all.Wait())
		done := time.Now()
		s.Await("all leases are renewed", func(c *assert.CollectT) {
			for i := range n {
				status := s.pool.Status(fmt.Sprint("many", i))
				require.False(c, status.Contested)
				require.Greater(c, status.Until, done.Add([]time.Duration{session, guardmember.DefaultSession}[i%2]))
			}
		})
		t.Logf("%s: %v, then %d connections", step, done.Sub(began), s.network.open.Load())
		require.LessOrEqual(t, int(s.network.open.Load()), 6)
	}
	each("join", func(group string, spec guardmember.Spec) error { return s.pool.Join(t.Context(), group, spec, nil) })
	s.pool.Close()
	s.newLeader()
	each("resume", func(group string, spec guardmember.Spec) error { return s.pool.Resume(t.Context(), group, spec) })
}
