package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/raftstore"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/leak"
)

func TestMain(m *testing.M) { leak.VerifyTestMain(m) }

var (
	errNotLeader = raftstore.ErrNotLeader
	errTooLarge  = raftstore.ErrTooLarge
)

// world is a loop with models of the log, of Kafka and of the clock. It lives in a bubble, so synctest.Wait returns once the loop
// and the resolver have done all that they can.
type world struct {
	t      testing.TB
	loop   *Loop
	log    *modelLog
	clock  *modelClock
	topics *modelTopics
	kafka  *modelOffsets
	lines  *observer.ObservedLogs
	reg    *prometheus.Registry
}

var orders = Topic{Name: "orders", ID: image.TopicID{7}, Partitions: 6}

func groupConfig() group.Config {
	cfg := group.DefaultConfig()
	cfg.InitialRebalanceDelay = 0
	cfg.Assign = assignment.KeyRange
	return cfg
}

func newWorld(t testing.TB, edit ...func(*Config)) *world {
	t.Helper()
	core, lines := observer.New(zapcore.DebugLevel)
	w := &world{t: t, clock: newModelClock(), topics: newModelTopics(orders), kafka: &modelOffsets{ends: map[int32]int64{}, fails: map[int32]bool{}}, lines: lines, reg: prometheus.NewRegistry()}
	n := 0
	cfg := Config{
		Group: groupConfig(), Topics: w.topics, Offsets: w.kafka, Logger: zap.New(core), Metrics: NewMetrics(w.reg),
		Clock: w.clock, RetryInterval: 1000 * time.Hour,
		FreshID: func() string {
			n++
			return "id-" + string(rune('0'+n))
		},
	}
	for _, f := range edit {
		f(&cfg)
	}
	w.loop = New(cfg)
	w.log = &modelLog{loop: w.loop}
	w.loop.Attach(w.log)
	w.loop.OnBacklogsDue(func() { go w.judgeLogs() })
	t.Cleanup(w.loop.Close)
	return w
}

// judgeLogs stands in for the cursor loop, without which a worker's grant would wait. No log is truncated.
func (w *world) judgeLogs() {
	lookups, deliver := w.loop.Backlogs()
	w.kafka.set(func() {
		for i := range lookups {
			lookups[i].End.Offset = w.kafka.ends[lookups[i].Partition]
			lookups[i].End.LeaderEpoch = -1
		}
	})
	deliver(lookups)
}

func (w *world) lead() *world {
	w.loop.Lead(1)
	return w
}

// subtest runs f as a subtest with a bubble of its own.
func subtest(t *testing.T, name string, f func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { bubble.Run(t, f) })
}

// reply is where an answer goes.
type reply chan kmsg.Response

func (r reply) Reply(resp kmsg.Response) { r <- resp } // a second answer blocks the loop, and with it the test

func (w *world) send(msg kmsg.Request, version int16) reply { return w.sendTo(msg, version, -1) }

func (w *world) sendTo(msg kmsg.Request, version int16, broker int32) reply {
	msg.SetVersion(version)
	r := make(reply, 1)
	w.loop.Serve(Call{Msg: msg, ClientID: "client", Host: "/127.0.0.1", Broker: broker, To: r})
	return r
}

func get[R kmsg.Response](t testing.TB, r reply) R {
	t.Helper()
	select {
	case resp := <-r:
		out, ok := resp.(R)
		require.True(t, ok, "%T", resp)
		return out
	case <-time.After(bubble.Timeout):
		t.Fatal("no answer")
		panic("unreachable")
	}
}

func unanswered(t testing.TB, r reply) {
	t.Helper()
	synctest.Wait()
	select {
	case resp := <-r:
		t.Fatalf("answered too early: %+v", resp)
	default:
	}
}

func joinRequest(name, member string) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{
		Group: name, MemberID: member, SessionTimeoutMillis: 10000, RebalanceTimeoutMillis: 30000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{0, 1, 0, 0, 0, 0, 0, 0, 0, 0}}},
	}
}

// member brings a group to Stable with one member, and returns its id and generation.
func (w *world) member(name string) (id string, generation int32) {
	w.t.Helper()
	pending := w.send(joinRequest(name, ""), 3)
	w.clock.advance(time.Millisecond)
	j := get[*kmsg.JoinGroupResponse](w.t, pending)
	require.Zero(w.t, j.ErrorCode)
	s := get[*kmsg.SyncGroupResponse](w.t, w.send(&kmsg.SyncGroupRequest{
		Group: name, Generation: j.Generation, MemberID: j.MemberID,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: j.MemberID, MemberAssignment: []byte("all")}},
	}, 3))
	require.Zero(w.t, s.ErrorCode)
	require.Equal(w.t, "all", string(s.MemberAssignment))
	return j.MemberID, j.Generation
}

func commitRequest(name, member string, generation int32, topic string, partition int32, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{
		Group: name, MemberID: member, Generation: generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
			{Partition: partition, Offset: offset, LeaderEpoch: -1},
		}}},
	}
}

func (w *world) commit(name, member string, generation int32, offset int64) reply {
	return w.send(commitRequest(name, member, generation, "orders", 0, offset), 8)
}

func commitCode(t testing.TB, r reply) int16 {
	t.Helper()
	return get[*kmsg.OffsetCommitResponse](t, r).Topics[0].Partitions[0].ErrorCode
}

func (w *world) fetch(name string) reply {
	return w.send(&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: name, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "orders", Partitions: []int32{0}}}},
	}}, 8)
}

func fetched(t testing.TB, r reply) (code int16, offset int64) {
	t.Helper()
	g := get[*kmsg.OffsetFetchResponse](t, r).Groups[0]
	if g.ErrorCode != 0 {
		return g.ErrorCode, 0
	}
	return 0, g.Topics[0].Partitions[0].Offset
}
