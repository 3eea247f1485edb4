package guardmember_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// visit is another application under the scene's group id, with a topic of its own.
type visit struct {
	*scene
	protocol, topic string

	mu     sync.Mutex
	owners map[int32]*int // by partition; each member has a pointer of its own
	moves  int            // of partitions to members
}

func (s *scene) newVisit(protocol string) *visit {
	v := &visit{scene: s, protocol: protocol, topic: s.Topic + "-other", owners: make(map[int32]*int)}
	s.CreateTopic(v.topic, testbed.Topic{Partitions: partitions})
	return v
}

func (v *visit) add() *kgo.Client {
	member := new(int)
	gain := func(_ context.Context, _ *kgo.Client, got map[string][]int32) {
		v.mu.Lock()
		defer v.mu.Unlock()
		assert.Empty(v.T, got[v.Topic], "a member at Kafka has got the guard member's partitions")
		for _, p := range got[v.topic] {
			assert.Nil(v.T, v.owners[p], "partition %d has two owners", p)
			v.owners[p] = member
			v.moves++
		}
	}
	lose := func(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
		v.mu.Lock()
		defer v.mu.Unlock()
		maps.DeleteFunc(v.owners, func(p int32, owner *int) bool { return owner == member && slices.Contains(lost[v.topic], p) })
	}
	return testbed.NewClient(v.T, v.Kafka.Broker(1).Addr, append([]kgo.Opt{
		kgo.ConsumerGroup(v.Topic), kgo.ConsumeTopics(v.topic), kgo.HeartbeatInterval(500 * time.Millisecond), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.OnPartitionsAssigned(gain), kgo.OnPartitionsRevoked(lose), kgo.OnPartitionsLost(lose),
	}, protocols[v.protocol]...)...)
}

// awaitShares waits until the members have these numbers of partitions, and returns the moves so far.
func (v *visit) awaitShares(want ...int) (moves int) {
	v.T.Helper()
	v.Await("the visitors have their partitions", func(c *assert.CollectT) {
		v.mu.Lock()
		defer v.mu.Unlock()
		shares := make(map[*int]int)
		for _, owner := range v.owners {
			shares[owner]++
		}
		require.Equal(c, want, slices.Sorted(maps.Values(shares)))
		moves = v.moves
	})
	return moves
}

func (s *scene) awaitHeld(count int) {
	s.T.Helper()
	s.Await("the guard member holds its partitions", func(c *assert.CollectT) {
		h := s.pool.Holdings(s.Topic)
		require.NotNil(c, h)
		require.Len(c, h.Topics[0].Partitions, count)
	})
}

func (s *scene) awaitUncontested() {
	s.T.Helper()
	s.Await("the reader is forgotten", func(c *assert.CollectT) { require.False(c, s.pool.Status(s.Topic).Contested) })
}

// run takes the visitors through a scale-out, an election and the growth of their topic. One of them then becomes a reader.
func (v *visit) run() {
	t := v.T
	second := v.add()
	moves := v.awaitShares(2, 2)
	v.awaitHeld(partitions)
	v.commit()
	v.resume()
	v.holdFor(2 * time.Second)
	require.False(t, v.pool.Status(v.Topic).Contested)
	if v.protocol != "eager" {
		require.Equal(t, moves, v.awaitShares(2, 2), "the election has moved partitions")
	}
	_, err := v.Admin().CreatePartitions(t.Context(), 2, v.topic)
	require.NoError(t, err)
	v.awaitShares(3, 3)

	second.AddConsumeTopics(v.Topic)
	v.awaitContested()
	v.holdFor(2 * time.Second)
	second.Close()
	v.awaitUncontested()
	v.awaitShares(6)
	v.release(v.consume("consumer", v.Topic))
}

func TestVisitors(t *testing.T) {
	k := startKafka(t, 1, "bidirectional")
	for _, protocol := range []string{"eager", "cooperative", "consumer"} {
		for _, guard := range []string{"classic", "consumer", "later"} {
			t.Run(protocol+" beside "+guard, func(t *testing.T) {
				t.Parallel()
				s := newScene(t, k)
				v := s.newVisit(protocol)
				if guard != "later" {
					s.join(guard == "consumer")
				}
				v.add()
				v.awaitShares(partitions)
				if guard == "later" {
					s.join(false)
				}
				v.run()
			})
		}
	}
	for _, guard := range []string{"classic", "consumer"} {
		t.Run("a regex beside "+guard, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, k)
			s.join(guard == "consumer")
			other := s.newVisit("consumer").topic
			testbed.NewClient(t, k.Broker(1).Addr, kgo.ConsumerGroup(s.Topic), kgo.ConsumeRegex(), kgo.ConsumeTopics(other), kgo.ServerSideBalancer())
			s.awaitContested()
		})
		t.Run("growth beside "+guard, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, k)
			s.join(guard == "consumer")
			s.growBesideAReader()
		})
	}
	t.Run("a reader waits in its join before the guard member leaves", func(t *testing.T) {
		t.Parallel()
		s := newScene(t, k)
		s.join(false)
		reader := s.consume("eager", s.Topic)
		s.awaitContested()
		s.leaves.Store(true)
		s.Await("the group rebalances", func(c *assert.CollectT) {
			g, err := s.pool.Describe(t.Context(), s.Topic)
			require.NoError(c, err)
			require.Equal(c, "PreparingRebalance", g.State)
			require.Len(c, g.Members, 2)
		})
		s.release(reader)
	})
}

// growBesideAReader checks that the holdings lack the partitions that Kafka gives to a waiting member, until that has left.
func (s *scene) growBesideAReader() {
	reader := s.consume("consumer", s.Topic)
	s.awaitContested()
	_, err := s.Admin().CreatePartitions(s.T.Context(), 2*partitions, s.Topic)
	require.NoError(s.T, err)
	s.Await("the reader gets new partitions", func(c *assert.CollectT) { require.Positive(c, reader.granted.Load()) })
	s.holdFor(2 * time.Second)
	s.resume()
	held := len(s.pool.Holdings(s.Topic).Topics[0].Partitions)
	require.LessOrEqual(s.T, held+int(reader.granted.Load()), 3*partitions)
	reader.Close()
	s.awaitUncontested()
	s.awaitHeld(3 * partitions)
	s.release(s.consume("consumer", s.Topic))
}

// Where the brokers convert no groups, a guard member cannot lead beside visitors that were first. It must not disturb them.
func TestVisitorsOfAGroupThatStaysClassic(t *testing.T) {
	s := newScene(t, startKafka(t, 1, "disabled"))
	v := s.newVisit("eager")
	v.add()
	moves := v.awaitShares(partitions)
	require.ErrorIs(t, s.pool.Join(t.Context(), s.Topic, s.spec, nil), guardmember.ErrBesideVisitors)
	g, err := s.pool.Describe(t.Context(), s.Topic)
	require.NoError(t, err)
	require.Equal(t, "Stable", g.State)
	require.Equal(t, moves, v.awaitShares(partitions))
}
