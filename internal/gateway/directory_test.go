package gateway

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// testPorts gives ports to the broker ids 0-31.
var testPorts = Ports{Host: "gateway.test", First: 19193, Last: 19224}

// newDirectory starts a directory for a cluster and waits until the cluster is known.
func newDirectory(t *testing.T, seeds []string, edit func(*DirectoryConfig)) *Directory {
	t.Helper()
	cfg := DirectoryConfig{Seeds: seeds, Ports: testPorts}
	if edit != nil {
		edit(&cfg)
	}
	d := OpenDirectory(t, cfg, zaptest.NewLogger(t))
	d.Start(t.Context())
	_, err := d.Known().Cluster(testContext(t))
	require.NoError(t, err)
	return d
}

// testContext bounds everything that a test waits for.
func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// idleDirectory is a directory that is never started.
func idleDirectory(t testing.TB, ports Ports) *Directory {
	t.Helper()
	return OpenDirectory(t, DirectoryConfig{Seeds: []string{"127.0.0.1:1"}, Ports: ports, LeaderHints: true}, zap.NewNop())
}

// eventually has the directory refresh until ok holds.
func eventually(t *testing.T, d *Directory, ok func() bool) {
	t.Helper()
	bubble.Await(t, "the directory", func() bool {
		if ok() {
			return true
		}
		d.metadata.RefreshSoon()
		return false
	})
}

// setBrokers makes these the live brokers of an idle directory.
func setBrokers(t *testing.T, d *Directory, ids ...int32) {
	t.Helper()
	var brokers []string
	for _, id := range ids {
		brokers = append(brokers, fmt.Sprintf(`{"id":%d,"host":"real","port":9092}`, id))
	}
	require.NoError(t, d.Known().Restore(fmt.Appendf(nil, `{"format":1,"cluster_id":"abc","controller":%d,"brokers":[%s]}`, ids[0], strings.Join(brokers, ","))))
}

// TestDirectoryLooksWhenAnswersHaveNews rewrites an answer that names a broker that the table does not have.
func TestDirectoryLooksWhenAnswersHaveNews(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		c := NewCluster(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
		d := newDirectory(t, c.ListenAddrs(), nil)
		own := NewClient(t, kgo.SeedBrokers(c.ListenAddrs()...))
		_, _, err := c.AddNode(5, 0)
		require.NoError(t, err)
		_, err = d.Rewrite(keyMetadata, 12, metadataBody(t, own, "t"))
		require.NoError(t, err)
		addr, err := d.Known().Wait(testContext(t), 5) // The interval of looks is 30 s, the hold 5 s.
		require.NoError(t, err)
		require.NotEmpty(t, addr)
	})
}

// A daemon that does not advertise a dead broker never dials it. Until it learns of the death it names that broker as a coordinator,
// where no client can log in.
func TestDirectoryLooksWhenAnswersLackABroker(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		c := NewCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(1, "t"))
		d := newDirectory(t, c.ListenAddrs(), nil)
		time.Sleep(time.Second)
		require.NoError(t, c.RemoveNode(1))
		_, err := d.Rewrite(keyMetadata, 12, metadataBody(t, NewClient(t, kgo.SeedBrokers(c.ListenAddrs()...)), "t"))
		require.NoError(t, err)
		time.Sleep(5 * time.Second) // of 30 until the next regular refresh
		require.Equal(t, []int32{0}, d.metadata.Table().IDs())
	})
}

// TestDirectoryConcurrent is for the race detector: everything at once while brokers come and go.
func TestDirectoryConcurrent(t *testing.T) {
	t.Parallel()
	InBubble(t, func(t *testing.T) {
		c := NewCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(2, "t"))
		d := newDirectory(t, c.ListenAddrs(), func(c *DirectoryConfig) { c.Refresh = time.Millisecond })
		body := metadataBody(t, d.Known().Client(), "t")
		versions := kafka44(4).AppendTo(nil)
		ctx := testContext(t)
		eventually(t, d, func() bool { _, err := d.APIVersions(4, -1); return err == nil })
		var workers sync.WaitGroup
		for _, work := range []func() error{
			func() error { _, err := d.Rewrite(keyMetadata, 12, body); return err },
			func() error { _, err := d.EditAPIVersions(4, versions, 1); return err },
			func() error { _, err := d.APIVersions(4, -1); return err },
			func() error { _, err := d.Known().Bootstrap(ctx); return err },
			func() error { _, err := d.Known().Wait(ctx, 1); return err },
			func() error { d.Known().Failed("127.0.0.1:1"); d.Known().Table().Coordinator("g"); return nil },
			func() error { return d.Known().RefreshTopics(ctx, []string{"t"}, nil) },
			func() error { d.Known().Snapshot(); d.Known().LookupName("t"); return nil },
			func() error {
				d.LocalMetadata(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}})
				return nil
			},
		} {
			workers.Go(func() {
				for i := range 500 {
					if i%10 == 0 {
						time.Sleep(time.Millisecond) // spreads the work over the refreshes and the changes below
					}
					if err := work(); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		for range 3 {
			_, _, err := c.AddNode(9, 0)
			require.NoError(t, err)
			eventually(t, d, func() bool { return len(d.Known().Table().IDs()) == 3 })
			require.NoError(t, c.RemoveNode(9))
			eventually(t, d, func() bool { return len(d.Known().Table().IDs()) == 2 })
		}
		workers.Wait()
	})
}

// TestDirectoryNoPort has a broker outside the range: one log line, no address.
func TestDirectoryNoPort(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		c := NewCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(8, "t"))
		core, logs := observer.New(zap.WarnLevel)
		cfg := DirectoryConfig{Seeds: c.ListenAddrs(), Ports: Ports{Host: "gateway.test", First: 9000, Last: 9000}}
		d := OpenDirectory(t, cfg, zap.New(core))
		d.Start(t.Context())
		_, err := d.Known().Cluster(testContext(t))
		require.NoError(t, err)
		for range 3 {
			body := metadataBody(t, d.Known().Client(), "t")
			got, err := d.Rewrite(keyMetadata, 12, body)
			require.NoError(t, err)
			resp := kmsg.NewPtrMetadataResponse()
			require.NoError(t, messages.Decode(resp, 12, got))
			require.Len(t, resp.Brokers, 1)
			require.Equal(t, int32(0), resp.Brokers[0].NodeID)
			for _, p := range resp.Topics[0].Partitions {
				if p.Leader == -1 {
					require.Equal(t, int16(5), p.ErrorCode)
				} else {
					require.Equal(t, int32(0), p.Leader)
					require.Zero(t, p.ErrorCode)
				}
			}
		}
		require.Equal(t, []int32{0}, d.Known().Table().IDs())
		require.Equal(t, 1, logs.FilterMessageSnippet("some brokers have no port on this daemon").Len())
	})
}

// metadataBody is a broker's answer of version 12 about one topic.
func metadataBody(t *testing.T, to kmsg.Requestor, name string) []byte {
	t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(testContext(t), to)
	require.NoError(t, err)
	resp.Version = 12
	return resp.AppendTo(nil)
}

// TestSnapshotRestoresEverything starts a directory while Kafka is away and compares what it says.
func TestSnapshotRestoresEverything(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		c := NewCluster(t, kfake.NumBrokers(3), kfake.ClusterID("abc"), kfake.SeedTopics(6, "orders", "payments"))
		d := newDirectory(t, c.ListenAddrs(), nil)
		eventually(t, d, func() bool { return len(d.metadata.AllVersions()) == 3 })
		require.NoError(t, d.Known().RefreshTopics(testContext(t), []string{"orders", "payments"}, nil))
		kept := d.Known().Snapshot()
		require.NotEmpty(t, kept)
		c.Close()

		again := idleDirectory(t, testPorts)
		require.Nil(t, again.Known().Snapshot())
		require.NoError(t, again.Known().Restore(kept))
		require.Equal(t, d.Known().Table(), again.Known().Table())
		require.Equal(t, d.Known().Table().IDs(), again.Known().Table().IDs())
		require.Equal(t, "abc", again.Known().Table().ClusterID())
		require.Equal(t, string(kept), string(again.Known().Snapshot()))
		for broker := int32(-1); broker < 3; broker++ {
			want, err := d.APIVersions(4, broker)
			require.NoError(t, err)
			again.cfg = d.cfg
			got, err := again.APIVersions(4, broker)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
		id, n, ok := again.Known().LookupName("orders")
		require.True(t, ok)
		require.Equal(t, int32(6), n)
		name, _, ok := again.Known().LookupID(id)
		require.True(t, ok)
		require.Equal(t, "orders", name)
	})
}

// TestLocalMetadata compares the answer that is given while Kafka is away with the one that the gateway gives otherwise.
func TestLocalMetadata(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		c := NewCluster(t, kfake.NumBrokers(3), kfake.ClusterID("abc"), kfake.SeedTopics(6, "orders", "payments"))
		for _, ports := range []Ports{testPorts, {Host: "g", First: 1, Last: 2, FirstID: 1}} {
			d := newDirectory(t, c.ListenAddrs(), func(c *DirectoryConfig) { c.Ports = ports })
			require.NoError(t, d.Known().RefreshTopics(testContext(t), []string{"orders", "payments"}, nil))
			for version := int16(1); version <= 13; version++ {
				req := kmsg.NewPtrMetadataRequest()
				req.Version = version
				for _, name := range []string{"payments", "orders"} {
					topic := kmsg.NewMetadataRequestTopic()
					topic.Topic = &name
					req.Topics = append(req.Topics, topic)
				}
				resp, err := req.RequestWith(testContext(t), d.Known().Client())
				require.NoError(t, err)
				resp.Version = version
				body, err := d.Rewrite(keyMetadata, version, resp.AppendTo(nil))
				require.NoError(t, err)
				want := kmsg.NewPtrMetadataResponse()
				require.NoError(t, messages.Decode(want, version, body))
				req.Version = version
				local, ok := d.LocalMetadata(req)
				require.True(t, ok)
				got := kmsg.NewPtrMetadataResponse()
				require.NoError(t, messages.Decode(got, version, local.AppendTo(nil)))
				for _, resp := range []*kmsg.MetadataResponse{want, got} {
					for _, topic := range resp.Topics { // The fake cluster lists partitions in any order.
						slices.SortFunc(topic.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return int(a.Partition - b.Partition) })
					}
				}
				require.Equal(t, want.ClusterID, got.ClusterID)
				require.ElementsMatch(t, want.Brokers, got.Brokers)
				require.ElementsMatch(t, want.Topics, got.Topics)
			}

			id, _, _ := d.Known().LookupName("orders")
			byID := kmsg.NewPtrMetadataRequest()
			byID.Version = 12
			byID.Topics = []kmsg.MetadataRequestTopic{{TopicID: id}}
			resp, ok := d.LocalMetadata(byID)
			require.True(t, ok)
			require.Equal(t, "orders", *resp.Topics[0].Topic)

			// Where an answer would have to leave something out there is none.
			unknown := "unknown"
			for _, topics := range [][]kmsg.MetadataRequestTopic{nil, {{Topic: &unknown}}, {{TopicID: [16]byte{1}}}, {{}}} {
				req := kmsg.NewPtrMetadataRequest()
				req.Version, req.Topics = 12, topics
				_, ok = d.LocalMetadata(req)
				require.False(t, ok)
			}
			none := kmsg.NewPtrMetadataRequest()
			none.Topics = []kmsg.MetadataRequestTopic{}
			_, ok = d.LocalMetadata(none)
			require.False(t, ok, "in version 0 no topics means all")
			none.Version = 1
			resp, ok = d.LocalMetadata(none)
			require.True(t, ok)
			require.Empty(t, resp.Topics)
		}
		_, ok := idleDirectory(t, testPorts).LocalMetadata(&kmsg.MetadataRequest{Version: 1, Topics: []kmsg.MetadataRequestTopic{}})
		require.False(t, ok, "nothing is known")
	})
}
