package lag

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const tolerance = 0.1

// A fleet is one group of each kind on the same topic.
type fleet struct {
	*rig
	groups  []*group
	written int64 // committed records
}

func startFleet(t *testing.T) *fleet {
	f := &fleet{rig: startRig(t, testbed.Options{})}
	for _, name := range []string{"topic", "view", "lanes", "workers"} {
		g := f.newGroup(f.GroupID(name), f.Topic)
		if name == "view" {
			g.topic = f.view
		}
		for range 2 {
			if name == "workers" {
				g.startWorker()
			} else if name != "topic" || len(g.members) == 0 {
				g.startConsumer(20_000, func() {})
			}
		}
		f.groups = append(f.groups, g)
	}
	f.awaitAllBusy()
	return f
}

func (f *fleet) awaitAllBusy() {
	f.Await("each member has had records", func(c *assert.CollectT) {
		f.add(200, cycle(200))
		for _, g := range f.groups {
			g.locked(func() {
				assert.False(c, slices.ContainsFunc(g.members, func(m *member) bool { return m.processed == 0 }), g.name)
			})
		}
	})
}

func (f *fleet) add(n int, key func() []byte) {
	f.write(f.Direct, n, key)
	f.written += int64(n)
}

func (f *fleet) setLimits(limit func(member int) int64) {
	for _, g := range f.groups {
		g.setLimits(limit)
	}
}

// expect waits until each group's lag is close to the truth, in its description and in the measurement of all groups.
func (f *fleet) expect(stage string, also func(c *assert.CollectT, g *group, described *httpapi.Group)) {
	f.T.Helper()
	for _, g := range f.groups {
		var truth int64
		var described httpapi.Group
		f.Await(stage+": "+g.name, func(c *assert.CollectT) {
			g.locked(func() { truth = f.written - g.processed })
			described = f.describe(c, g.name)
			var polled httpapi.GroupLag
			f.getJSON(c, httpapi.GroupPath(g.name)+"/lag", &polled)
			for _, got := range []httpapi.RecordLag{described.RecordLag, polled.RecordLag} {
				require.NotNil(c, got.LagRecords, got.LagError)
				require.InDelta(c, truth, *got.LagRecords, tolerance*float64(truth))
				require.NotNil(c, got.LagSeconds)
			}
			also(c, g, &described)
		})
		f.T.Logf("%-18s %-12s truth %7d  lag_records %7d  estimated %-5t  lag_seconds %6.1f  lag (offsets) %7d",
			stage, g.name, truth, *described.LagRecords, described.LagEstimated, *described.LagSeconds, described.Lag)
	}
}

// expectRest lets all members work, and waits for a counted lag of 0.
func (f *fleet) expectRest(stage string) {
	f.T.Helper()
	f.setLimits(func(int) int64 { return unlimited })
	f.expect(stage, func(c *assert.CollectT, _ *group, described *httpapi.Group) {
		require.Equal(c, httpapi.RecordLag{LagRecords: new(int64(0)), LagSeconds: new(0.0)}, described.RecordLag)
	})
}

// expectUnread stops all members, and writes n records.
func (f *fleet) expectUnread(n int, key func() []byte) {
	f.T.Helper()
	end, before := f.End, time.Now()
	f.setLimits(func(int) int64 { return end })
	f.add(1, key)
	after := time.Now()
	f.add(n-1, key)
	f.expect(fmt.Sprint(n, " unread"), func(c *assert.CollectT, g *group, _ *httpapi.Group) {
		least := time.Since(after)
		described := f.describe(c, g.name)
		require.NotNil(c, described.LagSeconds)
		const rounding = 0.002
		require.GreaterOrEqual(c, *described.LagSeconds+rounding, least.Seconds())
		require.LessOrEqual(c, *described.LagSeconds-rounding, time.Since(before).Seconds())
		if described.Shared == nil {
			return
		}
		var ranges, workers int64
		for _, r := range described.Shared.Partitions[0].Ranges {
			require.NotNil(c, r.LagRecords)
			ranges += *r.LagRecords
		}
		for _, w := range described.Shared.Partitions[0].Workers {
			workers += *w.LagRecords
		}
		require.InEpsilon(c, n, ranges, tolerance)
		require.InEpsilon(c, n, workers, tolerance)
	})
}

func (f *fleet) transact(client *kgo.Client, n int, key func() []byte, commit kgo.TransactionEndTry) {
	f.T.Helper()
	require.NoError(f.T, client.BeginTransaction())
	f.write(client, n, key)
	require.NoError(f.T, client.EndTransaction(f.T.Context(), commit))
	if commit {
		f.written += int64(n)
	}
	f.Await("the marker is written", func(c *assert.CollectT) {
		stable, err := f.Admin().ListCommittedOffsets(f.T.Context(), f.Topic)
		require.NoError(c, err)
		require.Equal(c, f.End+1, stable[f.Topic][0].Offset)
	})
}

func TestLagOfEachKindOfGroup(t *testing.T) {
	zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.5, 1, 10_000) // the heaviest key has 38 % of the records
	for name, key := range map[string]func() []byte{"even": cycle(10_000), "skewed": func() []byte { return fmt.Append(nil, "k", zipf.Uint64()) }} {
		t.Run(name, func(t *testing.T) {
			f := startFleet(t)
			f.expectRest("at rest")
			f.expectUnread(100, key)
			f.expectRest("at rest")
			if !testing.Short() {
				first := f.End
				f.expectUnread(1_000_000, key)
				// Now each member stops at another offset, so that the lag depends on the keys of its records.
				f.setLimits(func(member int) int64 { return first + 100_000 + int64(member)*600_000 })
				f.expect("partly read", func(c *assert.CollectT, g *group, _ *httpapi.Group) {
					g.locked(func() { require.False(c, slices.ContainsFunc(g.members, func(m *member) bool { return !m.waiting })) })
				})
				f.expectRest("at rest")
			}
			producer := f.Producer(kgo.TransactionalID(f.Topic))
			f.transact(producer, 100, key, kgo.TryCommit)
			f.expectRest("after a commit")
			f.transact(producer, 5000, func() []byte { return []byte(abortedKey) }, kgo.TryAbort)
			f.expectRest("after an abort")
			require.EqualValues(t, 5002, f.describe(t, f.GroupID("topic")).Lag, "the lag in offsets keeps its meaning")
		})
	}
}

// commit gives a group without members an offset.
func commit(t *testing.T, admin *kadm.Client, group, topic string, offset int64) {
	t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), group, offsets))
}

func (r *rig) awaitLag(group string, records int64, estimated bool) {
	r.T.Helper()
	r.Await("the lag of "+group, func(c *assert.CollectT) {
		g := r.describe(c, group)
		require.NotNil(c, g.LagRecords, g.LagError)
		require.Equal(c, records, *g.LagRecords)
		require.Equal(c, estimated, g.LagEstimated)
	})
}

func TestLagOfACompactedLog(t *testing.T) {
	r := startRig(t, testbed.Options{Topic: testbed.Topic{Configs: map[string]string{
		"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01",
	}}})
	r.write(r.Direct, 50_000, cycle(100))
	left := int64(0)
	r.Await("the log is compacted", func(c *assert.CollectT) {
		unique := fmt.Append(nil, r.End)
		r.write(r.Direct, 1, func() []byte { return unique }) // rolls the segment
		reader, err := kgo.NewClient(kgo.SeedBrokers(r.Kafka.Bootstrap()), kgo.ConsumeTopics(r.Topic))
		require.NoError(c, err)
		defer reader.Close()
		left = 0
		for next := int64(0); next < r.End && t.Context().Err() == nil; {
			reader.PollFetches(t.Context()).EachRecord(func(record *kgo.Record) { left, next = left+1, record.Offset+1 })
		}
		require.Equal(c, 100+r.End-50_000, left)
	})
	commit(t, r.DaemonAdmin(), r.GroupID("g"), r.Topic, 0)
	r.awaitLag(r.GroupID("g"), left, false)
}

func TestLagWithoutACommitOfATrimmedLog(t *testing.T) {
	r := startRig(t, testbed.Options{})
	r.write(r.Direct, 1000, cycle(1000))
	commit(t, r.DaemonAdmin(), r.GroupID("behind"), r.Topic, 100)
	g := r.newGroup(r.GroupID("new"), r.view)
	testbed.NewClient(t, r.Daemons.Bootstrap(), kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topic), kgo.DisableAutoCommit())
	r.awaitLag(r.GroupID("behind"), 900, false)
	r.awaitLag(r.GroupID("new"), 1000, false)
	r.DeleteRecords(700)
	r.awaitLag(r.GroupID("behind"), 300, false)
	r.awaitLag(r.GroupID("new"), 300, false)

	want := make([]int64, factor)
	for i, key := 0, cycle(1000); i < 1000; i++ {
		if p := kgo.StickyKeyPartitioner(nil).ForTopic(r.view).Partition(&kgo.Record{Key: key()}, factor); i >= 700 {
			want[p]++
		}
	}
	r.Await("the view shows its reader", func(c *assert.CollectT) {
		var usage httpapi.ViewUsage
		r.getJSON(c, "/v1/views/"+r.view, &usage)
		require.Equal(c, &httpapi.ViewSpread{Records: want}, usage.Spread)
		require.Len(c, usage.Readers, 1)
		require.Equal(c, new(int64(300)), usage.Readers[0].LagRecords)
	})
}

// The daemon's own user may describe the topic, and not read it. Then Kafka goes away.
func TestLagWithoutReadAndWithoutKafka(t *testing.T) {
	secured := testbed.StartWithACLs(t, realkafka.Options{Heap: "512m"}, "daemon")
	testbed.Allow(t, secured, "daemon", kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, "*")
	testbed.Allow(t, secured, "daemon", kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, "*")
	r := &rig{Bed: testbed.Start(t, testbed.Options{
		Kafka: secured, Name: "t", User: testbed.SuperUser, DaemonUser: "daemon", Args: []string{"--lag-interval=500ms", "--mirror-offsets=false"},
	})}
	r.write(r.Direct, 1000, cycle(100))
	commit(t, r.DaemonAdmin(), "g", r.Topic, 400)
	r.awaitLag("g", 600, true)
	r.Await("the gauge is there", func(c *assert.CollectT) {
		require.Contains(c, metrics(c, t, r.Daemons.Nodes[0]), `coordinatord_group_lag_records{group="g",topic="t"} 600`)
	})

	require.NoError(t, secured.Close())
	r.Await("the lag is unknown", func(c *assert.CollectT) {
		status, body, err := get(t.Context(), r.Daemons.Nodes[0], "/v1/groups/g/lag")
		require.NoError(c, err)
		if status == http.StatusOK {
			assert.Contains(t, string(body), `"lag_records":600`)
		}
		require.Equal(c, http.StatusServiceUnavailable, status)
		require.Contains(c, string(body), "partition 0 of t")
	})
	described := r.describe(t, "g")
	require.Nil(t, described.LagRecords)
	require.NotEmpty(t, described.LagError)
	text := metrics(t, t, r.Daemons.Nodes[0])
	require.Contains(t, text, "coordinatord_lag_unknown 1")
	require.NotContains(t, text, "coordinatord_group_lag_records")
}

func metrics(c require.TestingT, t *testing.T, n *lab.Node) string {
	_, body, err := get(t.Context(), n, "/metrics")
	require.NoError(c, err)
	return string(body)
}

func TestLagFollowsTheLeader(t *testing.T) {
	r := startRig(t, testbed.Options{Daemons: 3})
	r.write(r.Direct, 100, cycle(100))
	commit(t, r.DaemonAdmin(), r.GroupID("g"), r.Topic, 40)
	gauge := fmt.Sprintf(`coordinatord_group_lag_records{group=%q,topic=%q} 60`, r.GroupID("g"), r.Topic)
	lagPath := httpapi.GroupPath(r.GroupID("g")) + "/lag"
	for range 2 {
		var leader *lab.Node
		r.Await("only the leader has the gauge, and all daemons serve the lag", func(c *assert.CollectT) {
			var err error
			leader, err = r.Daemons.Leader(t.Context())
			require.NoError(c, err)
			require.Contains(c, metrics(c, t, leader), gauge)
			for _, follower := range r.Daemons.Others(leader) {
				require.NotContains(c, metrics(c, t, follower), "coordinatord_group_lag_records")
				for path, want := range map[string]string{lagPath: `"lag_records":60`, "/v1/groups": `"lag_records":60`, "/v1/views/" + r.view: `"spread":`} {
					_, body, err := get(t.Context(), follower, path)
					require.NoError(c, err)
					require.Contains(c, string(body), want)
				}
			}
		})
		require.NoError(t, r.Daemons.Transfer(t.Context(), r.Daemons.Others(leader)[0]))
	}
}

func TestADeletedTopicLeavesTheLag(t *testing.T) {
	r := startRig(t, testbed.Options{Args: []string{"--kafka-refresh-interval=500ms"}})
	r.CreateTopic(r.Topic+"-old", testbed.Topic{})
	r.write(r.Direct, 100, cycle(100))
	admin := r.DaemonAdmin()
	commit(t, admin, r.GroupID("g"), r.Topic, 40)
	commit(t, admin, r.GroupID("g"), r.Topic+"-old", 0)
	_, err := r.Admin().DeleteTopic(t.Context(), r.Topic+"-old")
	require.NoError(t, err)
	lagPath := httpapi.GroupPath(r.GroupID("g")) + "/lag"
	r.Await("the topic is gone from the lag", func(c *assert.CollectT) { // without a description, which would look the topic up itself
		status, _, err := get(t.Context(), r.Daemons.Nodes[0], lagPath+"?topic="+r.Topic+"-old")
		require.NoError(c, err)
		require.Equal(c, http.StatusNotFound, status)
		var polled httpapi.GroupLag
		r.getJSON(c, lagPath, &polled)
		require.Equal(c, new(int64(60)), polled.LagRecords)
	})
}
