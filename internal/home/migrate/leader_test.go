package migrate

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// leader is a loop and its running mirror, beside one fake broker with the topic "t". It needs a bubble.
type leader struct {
	*Mirror
	t        *testing.T
	cluster  *kfake.Cluster
	topic    onlyTopic
	registry *prometheus.Registry

	mu      sync.Mutex
	commits []*kmsg.OffsetCommitRequest // as they have reached the broker
	// onCommit runs for each of them, and may sleep or respond in the broker's place.
	onCommit func(*kmsg.OffsetCommitRequest) kmsg.Response
}

func newLeader(t *testing.T, partitions int32) *leader {
	t.Helper()
	l, ctx, network := &leader{t: t, registry: prometheus.NewRegistry()}, t.Context(), new(bubble.Network)
	var err error
	l.cluster, err = kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, "t"), kfake.SleepOutOfOrder(),
		kfake.ListenFn(func(kind, addr string) (net.Listener, error) { return network.Listen(ctx, kind, addr) }))
	require.NoError(t, err)
	t.Cleanup(l.cluster.Close)
	l.cluster.ControlKey(int16(kmsg.OffsetCommit), l.intercept)
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: l.cluster.ListenAddrs(), Ports: kafka.Ports{Host: "127.0.0.1", First: 1, Last: 1}, Security: kafka.Security{}.WithDial(network.DialContext),
	}, zap.NewNop())
	require.NoError(t, err)
	directory.Start(ctx)
	t.Cleanup(directory.Close)
	require.NoError(t, directory.RefreshTopics(ctx, []string{"t"}, nil))
	l.topic.Name = "t"
	l.topic.ID, l.topic.Partitions, _ = directory.LookupName("t")

	loop := coordinator.New(coordinator.Config{
		Group: group.DefaultConfig(), Topics: &l.topic, Offsets: &l.topic, Logger: zap.NewNop(), Metrics: coordinator.NewMetrics(prometheus.NewRegistry()),
	})
	loop.Attach(&instantLog{loop: loop})
	t.Cleanup(loop.Close)
	loop.Lead(1)
	brokers := source.New(directory, source.Config{Log: zap.NewNop()})
	t.Cleanup(brokers.Close)
	logs := watch.New(brokers)
	t.Cleanup(logs.Close)
	yes := func() bool { return true }
	l.Mirror = New(Config{
		Directory: directory, Watch: logs, Clock: coordinator.SystemClock{}, Adopts: yes, Mirrors: func() bool { return false }, FollowsAll: yes,
		Follows: func(string) bool { return true }, AtKafka: func(string) bool { return false }, Retention: func() time.Duration { return time.Hour },
		Interval: time.Second, Metrics: l.registry, Logger: zap.NewNop(),
	}).Mirror(loop)
	var running sync.WaitGroup
	running.Go(func() { l.Run(ctx) })
	t.Cleanup(running.Wait)
	return l
}

func (l *leader) intercept(msg kmsg.Request) (kmsg.Response, error, bool) { //nolint:revive // the signature is kfake's
	l.cluster.KeepControl()
	req := msg.(*kmsg.OffsetCommitRequest)
	l.mu.Lock()
	l.commits = append(l.commits, req)
	onCommit := l.onCommit
	l.mu.Unlock()
	if onCommit == nil {
		return nil, nil, false
	}
	resp := onCommit(req)
	return resp, nil, resp != nil
}

func (l *leader) setOnCommit(f func(*kmsg.OffsetCommitRequest) kmsg.Response) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.onCommit = f
}

// takeCommits returns the commits that the broker has got since the last call.
func (l *leader) takeCommits() (commits []*kmsg.OffsetCommitRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	commits, l.commits = l.commits, nil
	return commits
}

// store commits the same offsets for some groups on the daemon, as clients without membership do.
func (l *leader) store(offsets Offsets, groups ...string) {
	l.t.Helper()
	topics := l.withIDs(offsets)
	l.loop.SeeTopics(topics)
	var records []image.Record
	for _, name := range groups {
		records = append(records, (&image.OffsetAdopt{Group: name, CommitTime: time.Now().UnixMilli(), Topics: topics}).Commit())
	}
	for _, err := range l.loop.Replicate(l.t.Context(), records) {
		require.NoError(l.t, err)
	}
}

func (l *leader) onKafka(group string) Offsets {
	l.t.Helper()
	g := Client{l.cfg.Directory.Client()}.Read(l.t.Context(), group)[group]
	require.NoError(l.t, g.Err)
	return g.Offsets
}

func (l *leader) gauge(name string) float64 {
	l.t.Helper()
	families, err := l.registry.Gather()
	require.NoError(l.t, err)
	for _, family := range families {
		if family.GetName() == "coordinatord_"+name {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	require.Fail(l.t, "no gauge "+name)
	return 0
}

// onlyTopic is the loop's Kafka.
type onlyTopic struct{ coordinator.Topic }

func (o onlyTopic) ByName(name string) (coordinator.Topic, bool) { return o.Topic, name == o.Name }

func (o onlyTopic) ByID(id image.TopicID) (coordinator.Topic, bool)        { return o.Topic, id == o.ID }
func (onlyTopic) Fresh(string, time.Duration) bool                         { return true }
func (onlyTopic) Refresh(context.Context, []string, []image.TopicID) error { return nil }
func (onlyTopic) Gone(context.Context, image.TopicID) (bool, error)        { return false, nil }
func (onlyTopic) Patience(base time.Duration) time.Duration                { return base }
func (onlyTopic) KnownEnd(string, image.TopicID, int32) int64              { return image.EndUnknown }
func (onlyTopic) List(context.Context, []event.Ask) []event.ListedOffset   { return nil }

// instantLog commits each proposal at once. Only the loop calls it.
type instantLog struct {
	loop  *coordinator.Loop
	index uint64
}

func (*instantLog) Confirm(done func(error)) { done(nil) }

func (l *instantLog) Propose(ref uint64, cmd []byte) error {
	l.index++
	l.loop.Apply(coordinator.Batch{Index: l.index, Commands: [][]byte{slices.Clone(cmd)}, Refs: []uint64{ref}})
	return nil
}
