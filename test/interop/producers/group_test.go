package producers

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	topic     = "orders"
	groupName = "billing"
)

// A group is plain consumers of the topic.
type group struct {
	t         *testing.T
	daemons   *lab.Cluster
	bootstrap string
	members   []*member

	mu   sync.Mutex
	read map[string]bool // by value
}

type member struct {
	*kgo.Client
	leave   func()
	working bool // it has read a record since the last resize; guarded by the group's mu
}

func newGroup(t *testing.T, daemons *lab.Cluster, bootstrap string) *group {
	g := &group{t: t, daemons: daemons, bootstrap: bootstrap, read: map[string]bool{}}
	t.Cleanup(func() { g.resize(0, "") })
	return g
}

// resize closes the newest members, or adds members with a client id.
func (g *group) resize(size int, clientID string) {
	var leaving sync.WaitGroup
	for ; len(g.members) > size; g.members = g.members[:len(g.members)-1] {
		leaving.Go(g.members[len(g.members)-1].leave)
	}
	leaving.Wait()
	for len(g.members) < size {
		g.members = append(g.members, g.join(clientID))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, m := range g.members {
		m.working = false
	}
}

func (g *group) join(clientID string) *member {
	client, err := kgo.NewClient(append(franzOptions(g.bootstrap, clientID), kgo.ConsumerGroup(groupName), kgo.ConsumeTopics(topic),
		kgo.HeartbeatInterval(500*time.Millisecond), kgo.AutoCommitInterval(500*time.Millisecond), kgo.AutoCommitMarks(),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.FetchMinBytes(4<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	require.NoError(g.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var polling sync.WaitGroup
	m := &member{Client: client, leave: func() { cancel(); polling.Wait(); client.Close() }}
	polling.Go(func() {
		for ctx.Err() == nil {
			records := client.PollFetches(ctx).Records()
			g.mu.Lock()
			for _, r := range records {
				g.read[string(r.Value)], m.working = true, true
			}
			g.mu.Unlock()
			client.MarkCommitRecords(records...)
		}
	})
	return m
}

// working counts the members that have read a record since the last resize.
func (g *group) working() (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, m := range g.members {
		if m.working {
			n++
		}
	}
	return n
}

func (g *group) distinctRead() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.read)
}

// lanes returns the state of the group's lanes at the leader.
func (g *group) lanes(t require.TestingT) laneconfig.Group {
	leader, err := g.daemons.Leader(g.t.Context())
	require.NoError(t, err)
	_, body, err := leader.Get(g.t.Context(), "/v1/lanes")
	require.NoError(t, err)
	var groups laneconfig.Groups
	require.NoError(t, json.Unmarshal(body, &groups), "%s", body)
	return groups.Find(groupName)
}

func newClient(t *testing.T, bootstrap, clientID string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(franzOptions(bootstrap, clientID), options...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// anyLibrary is shown the lanes of its client id on every connection.
var anyLibrary = kgo.SoftwareNameAndVersion("other", "1")

// shownBy returns the partition count of the topic that each daemon shows to a client id.
func shownBy(t *testing.T, daemons *lab.Cluster, clientID string, options ...kgo.Opt) (counts []int) {
	t.Helper()
	for _, n := range daemons.Nodes {
		client := newClient(t, n.Bootstrap, clientID, options...)
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}}).RequestWith(t.Context(), client.SeedBrokers()[0])
		require.NoError(t, err)
		counts = append(counts, len(resp.Topics[0].Partitions))
		client.Close()
	}
	return counts
}
