package guardmember_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The broker's initial rebalance delay outlasts the test, so no join ends by itself. It demands TLS and SCRAM.
func TestStartingGroupsWaitTogether(t *testing.T) {
	const n = 300
	authority, err := testca.New(t.TempDir())
	require.NoError(t, err)
	keys, err := authority.Issue("broker")
	require.NoError(t, err)
	k := testbed.StartKafka(t, realkafka.Options{
		Version: realkafka.Version, Keystore: keys.Both, SASL: &realkafka.SASL{Users: map[string]string{"daemon": "secret"}},
		Properties: testbed.Properties(map[string]string{"group.initial.rebalance.delay.ms": "3600000"}),
	})
	var connections network
	security := kafka.Security{
		Protocol: "SASL_SSL", TLS: new(func() *tls.Config { return authority.Client() }), Mechanism: "SCRAM-SHA-256", Username: "daemon", Password: "secret",
	}
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: []string{k.Broker(1).Encrypted}, Ports: kafka.Ports{Host: "127.0.0.1", First: 20000, Last: 20031}, Security: security.WithDial(connections.dial),
	}, zap.NewNop())
	require.NoError(t, err)
	directory.Start(t.Context())
	defer directory.Close()
	pool, err := guardmember.New(guardmember.Config{Directory: directory, Logger: zap.NewNop()})
	require.NoError(t, err)
	defer pool.Close()

	var names []string
	var joins sync.WaitGroup
	ctx, abandon := context.WithCancel(t.Context())
	defer joins.Wait()
	defer abandon()
	for i := range n {
		name := fmt.Sprint("starting", i)
		names = append(names, name)
		joins.Go(func() {
			for ctx.Err() == nil { // the broker creates its offsets topic first
				_ = pool.Join(ctx, name, guardmember.Spec{Topics: []string{"t"}}, nil)
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	awaitJoining := func(want int) {
		(&testbed.Bed{T: t, Kafka: k}).Await("the guard members at Kafka", func(c *assert.CollectT) {
			groups, err := kadm.NewClient(directory.Client()).DescribeGroups(t.Context(), names...)
			require.NoError(c, err)
			members := 0
			for _, g := range groups {
				members += len(g.Members)
			}
			require.Equal(c, want, members)
		})
	}
	awaitJoining(n)
	require.LessOrEqual(t, int(connections.open.Load()), n+10)

	abandon()
	joins.Wait()
	awaitJoining(0)
	g, err := pool.Describe(t.Context(), names[0])
	require.NoError(t, err)
	require.Equal(t, "PreparingRebalance", g.State, "an abandoned join leaves a group that is not empty, and has no member")
}

func (s *scene) generation() int32 {
	member, _ := s.pool.Identity(s.Topic)
	return member.Generation
}

// elect lets a new leader keep the session for a while, and returns Kafka's rebalances since the old one.
func (s *scene) elect(between func()) int32 {
	s.T.Helper()
	before := s.generation()
	s.newLeader()
	between()
	s.Await("the session is resumed", func(c *assert.CollectT) { require.NoError(c, s.pool.Resume(s.T.Context(), s.Topic, s.spec)) })
	for range 3 {
		s.holdFor(0)
	}
	s.commit()
	require.False(s.T, s.pool.Status(s.Topic).Contested)
	return s.generation() - before
}

func TestAnElectionCostsNoRebalance(t *testing.T) {
	k := startKafka(t, 2, "bidirectional")
	s := newScene(t, k)
	for s.generation() < 100 { // more than a search by heartbeats would try
		require.NoError(t, s.pool.Leave(t.Context(), s.Topic))
		s.join(false)
	}
	require.Zero(t, s.elect(func() {}))
	require.Zero(t, s.elect(func() {}))

	other := s.Topic + "-other"
	s.CreateTopic(other, testbed.Topic{})
	s.spec.Topics = append(s.spec.Topics, other)
	require.EqualValues(t, 1, s.elect(func() {}), "for a new topic")
	require.Zero(t, s.elect(func() {}))

	// A coordinator that loads the group knows only the assignor in use, range, which the newcomer lacks.
	require.EqualValues(t, 1, s.elect(func() {
		var req kadm.AlterPartitionAssignmentsReq
		to := 3 - s.Admin().FindGroupCoordinators(t.Context(), s.Topic)[s.Topic].NodeID
		req.Assign("__consumer_offsets", 0, []int32{to})
		_, err := s.Admin().AlterPartitionAssignments(t.Context(), req)
		require.NoError(t, err)
		s.Await("the coordinator has moved", func(c *assert.CollectT) {
			require.Equal(c, to, s.Admin().FindGroupCoordinators(t.Context(), s.Topic)[s.Topic].NodeID)
		})
	}), "for the assignors")
	s.release(s.consume("cooperative", s.Topic))
}
