package guardmember_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// useTopology makes the guard member stand for a streams group that reads the scene's topic in one sub-topology.
func (s *scene) useTopology(subtopology string, changelogs ...topology.InternalTopic) {
	s.spec.Type = guardmember.StreamsType
	s.spec.Topology = &topology.Topology{Subtopologies: []topology.Subtopology{{ID: subtopology, Sources: []string{s.Topic}, Changelogs: changelogs}}}
}

// A thread is a member of a streams group at Kafka.
type thread struct {
	granted atomic.Int32 // the most active tasks that it has had
	leave   func()
}

func (s *scene) startThread(id string) *thread {
	none, th := []kmsg.TaskIDs{}, new(thread)
	send := func(ctx context.Context, req kmsg.StreamsGroupHeartbeatRequest) (resp *kmsg.StreamsGroupHeartbeatResponse, err error) {
		req.Group, req.MemberID, req.ProcessID, req.RebalanceTimeoutMillis = s.Topic, id, &id, int32(rebalanceTimeout.Milliseconds())
		if resp, err = req.RequestWith(ctx, s.Direct.Broker(1)); err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		return resp, err
	}
	resp, err := send(s.T.Context(), kmsg.StreamsGroupHeartbeatRequest{
		Topology: streamsproto.Request(s.spec.Topology), ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
	})
	require.NoError(s.T, err)
	stop := testbed.NewBackground(s.T).Feed(testbed.Interval, func(ctx context.Context, _ int) error {
		for _, tasks := range resp.ActiveTasks {
			th.granted.Store(max(th.granted.Load(), int32(len(tasks.Partitions))))
		}
		next, err := send(context.WithoutCancel(ctx), kmsg.StreamsGroupHeartbeatRequest{MemberEpoch: resp.MemberEpoch})
		if err == nil {
			resp = next
		}
		return err
	})
	th.leave = func() {
		stop()
		_, err := send(s.T.Context(), kmsg.StreamsGroupHeartbeatRequest{MemberEpoch: -1})
		require.NoError(s.T, err)
	}
	return th
}

// releaseThread checks that a newcomer gets tasks only once the guard member leaves.
func (s *scene) releaseThread(newcomer *thread) {
	s.T.Helper()
	s.awaitContested()
	s.holdFor(2 * rebalanceTimeout)
	s.commit()
	require.Zero(s.T, newcomer.granted.Load())
	require.NoError(s.T, s.pool.Leave(s.T.Context(), s.Topic))
	s.Await("the newcomer gets all tasks", func(c *assert.CollectT) { require.EqualValues(c, partitions, newcomer.granted.Load()) })
}

func TestThreadsOfAStreamsGroupWait(t *testing.T) {
	k := testbed.StartKafka(t, realkafka.Options{Version: realkafka.Version, Properties: testbed.Properties(map[string]string{
		"group.streams.session.timeout.ms":         fmt.Sprint(session.Milliseconds()),
		"group.streams.min.session.timeout.ms":     fmt.Sprint(session.Milliseconds()),
		"group.consumer.heartbeat.interval.ms":     "500",
		"group.consumer.min.heartbeat.interval.ms": "500",
	})})
	for name, play := range map[string]func(*scene){
		"with a new leader in each state": func(s *scene) {
			s.join(false)
			s.resume()
			s.holdFor(2 * time.Second)
			require.False(s.T, s.pool.Status(s.Topic).Contested)
			newcomer := s.startThread("a")
			s.awaitContested()
			s.resume()
			s.releaseThread(newcomer)
		},
		"after another has come and gone": func(s *scene) {
			s.join(false)
			first := s.startThread("a")
			s.awaitContested()
			s.holdFor(3 * time.Second)
			first.leave()
			s.resume()
			s.awaitContested() // Kafka still waits for the revocation
			s.join(false)
			s.holdFor(2 * time.Second)
			require.False(s.T, s.pool.Status(s.Topic).Contested)
			s.releaseThread(s.startThread("b"))
		},
		"after an earlier topology at Kafka": func(s *scene) {
			s.startThread("a").leave()
			s.useTopology("1")
			s.join(false)
			s.releaseThread(s.startThread("b"))
		},
		"after a change of the topology": func(s *scene) {
			s.join(false)
			s.useTopology("1")
			s.replaceUnfit()
			s.releaseThread(s.startThread("a"))
		},
		"after consumers": func(s *scene) {
			streams := s.spec
			s.spec.Type = ""
			s.join(true)
			s.spec = streams
			s.replaceUnfit()
			s.releaseThread(s.startThread("a"))
		},
		"and consumers after them": func(s *scene) {
			s.startThread("a").leave()
			s.spec.Type = ""
			s.join(true)
			s.release(s.consume("consumer", s.Topic))
		},
		"but no internal topic is created": func(s *scene) {
			changelog := s.Topic + "-changelog"
			s.useTopology("0", topology.InternalTopic{Name: changelog})
			ctx, cancel := context.WithTimeout(s.T.Context(), 3*time.Second)
			defer cancel()
			require.Error(s.T, s.pool.Join(ctx, s.Topic, s.spec, nil))
			s.CreateTopic(changelog, testbed.Topic{Partitions: partitions}) // fails if it exists
			s.join(false)
			s.releaseThread(s.startThread("a"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, k)
			s.useTopology("0")
			play(s)
		})
	}
}

func (s *scene) replaceUnfit() {
	s.pool.Update(s.Topic, s.spec)
	s.Await("the guard member is unfit", func(c *assert.CollectT) { require.True(c, s.pool.Status(s.Topic).Unfit) })
	s.join(false)
	require.False(s.T, s.pool.Status(s.Topic).Unfit)
}
