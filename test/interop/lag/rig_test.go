package lag

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/worker"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	factor    = 8
	heartbeat = 300 * time.Millisecond
	unlimited = math.MaxInt64
)

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{Heap: "512m", Properties: testbed.Properties(map[string]string{
		"log.cleaner.backoff.ms":         "500",
		"log.cleaner.dedupe.buffer.size": "4194304",
	})})
}

// A rig is a test bed whose topic has one partition and a view. Groups whose name ends with "lanes" or "billing" have lanes.
type rig struct {
	*testbed.Bed
	view string
}

func startRig(t *testing.T, o testbed.Options) *rig {
	t.Helper()
	o.Args = append(o.Args, "--lanes-groups=.*-(lanes|billing)", "--lag-interval=500ms")
	r := &rig{Bed: testbed.Start(t, o)}
	r.view = r.Topic + ".x8"
	r.Await("the view is created", func(c *assert.CollectT) { // the daemons of a new cluster may not have announced the feature yet
		r.Command(c, "views", "create", r.view, "--of", r.Topic, "--factor", fmt.Sprint(factor))
	})
	return r
}

// get returns the status and the body of a path of a daemon's HTTP API.
func get(ctx context.Context, n *lab.Node, path string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+path, http.NoBody)
	if err != nil {
		return 0, nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}

func (r *rig) getJSON(t require.TestingT, path string, into any) {
	status, body, err := get(r.T.Context(), r.Daemons.Nodes[0], path)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, status, "%s", body)
	require.NoError(t, json.Unmarshal(body, into))
}

func (r *rig) describe(t require.TestingT, group string) (g httpapi.Group) {
	r.getJSON(t, httpapi.GroupPath(group), &g)
	return g
}

// write produces n records to Kafka itself.
func (r *rig) write(client *kgo.Client, n int, key func() []byte) {
	r.T.Helper()
	value := []byte("a value of forty bytes, more or less ...")
	for ; n > 0; n -= 100_000 {
		records := make([]*kgo.Record, min(n, 100_000))
		for i := range records {
			records[i] = &kgo.Record{Key: key(), Value: value}
		}
		r.Produce(client, records)
	}
}

// cycle returns a function that goes round and round n keys.
func cycle(n int) func() []byte {
	i := 0
	return func() []byte {
		i++
		return fmt.Append(nil, "k", i%n)
	}
}

// A group knows what its members have processed.
type group struct {
	*rig
	name, topic string

	mu        sync.Mutex
	changed   *sync.Cond
	members   []*member
	done      []bool // by offset
	processed int64  // distinct records
	last      map[string]int64
	overtaken int // records that were first processed after a later one of their key
}

// A member processes the records below its limit, and waits at the first other one.
type member struct {
	limit     int64
	waiting   bool
	processed int
	stop      func()
}

func (r *rig) newGroup(name, topic string) *group {
	g := &group{rig: r, name: name, topic: topic, last: make(map[string]int64)}
	g.changed = sync.NewCond(&g.mu)
	return g
}

// locked calls f with the lock held, and wakes the members that wait.
func (g *group) locked(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
	g.changed.Broadcast()
}

func (g *group) setLimits(limit func(member int) int64) {
	g.locked(func() {
		for i, m := range g.members {
			m.limit, m.waiting = limit(i), false
		}
	})
}

// process notes a record. If that lies beyond the member's limit, it first calls beforeWait, and waits.
func (g *group) process(m *member, record *kgo.Record, beforeWait func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if record.Offset >= m.limit {
		g.mu.Unlock()
		beforeWait()
		g.mu.Lock()
	}
	for record.Offset >= m.limit {
		m.waiting = true
		g.changed.Wait()
	}
	if missing := int(record.Offset) + 1 - len(g.done); missing > 0 {
		g.done = append(g.done, make([]bool, missing)...)
	}
	if m.processed++; g.done[record.Offset] || string(record.Key) == abortedKey {
		return
	}
	if record.Offset < g.last[string(record.Key)] {
		g.overtaken++
	}
	g.done[record.Offset], g.last[string(record.Key)] = true, record.Offset
	g.processed++
}

// abortedKey is the key of aborted records, which workers read by default.
const abortedKey = "aborted"

// start adds a member, which runs until it is stopped or the test ends.
func (g *group) start(run func(ctx context.Context, m *member)) *member {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	m := &member{limit: unlimited}
	m.stop = func() {
		cancel()
		g.locked(func() { m.limit = unlimited })
		running.Wait()
	}
	g.locked(func() { g.members = append(g.members, m) })
	running.Go(func() { run(ctx, m) })
	g.T.Cleanup(m.stop)
	return m
}

// startConsumer starts a plain franz-go consumer. It calls work for each record, and commits after each poll.
func (g *group) startConsumer(pollRecords int, work func()) *member {
	client, err := kgo.NewClient(kgo.SeedBrokers(g.Daemons.Addrs()...), kgo.ClientID(g.name), kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topic),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(heartbeat),
		kgo.HeartbeatInterval(heartbeat), kgo.RebalanceTimeout(2*testbed.Patience), kgo.MetadataMinAge(heartbeat))
	require.NoError(g.T, err)
	return g.start(func(ctx context.Context, m *member) {
		defer client.CloseAllowingRebalance()
		for ctx.Err() == nil {
			records := client.PollRecords(ctx, pollRecords).Records()
			commit := func(n int) {
				if err := client.CommitRecords(context.WithoutCancel(ctx), records[:n]...); err != nil {
					g.T.Logf("a commit of %s has failed: %v", g.name, err)
				}
			}
			for i, record := range records {
				work()
				g.process(m, record, func() { commit(i) })
			}
			commit(len(records))
			client.AllowRebalance()
		}
	})
}

func (g *group) startWorker() {
	g.start(func(ctx context.Context, m *member) {
		w, err := worker.New(worker.Config{
			Brokers: g.Daemons.Addrs(), Group: g.name, Topics: []string{g.topic}, Reset: worker.Earliest(), Logger: slog.New(slog.DiscardHandler),
			HeartbeatInterval: heartbeat, CommitInterval: heartbeat, MaxRecordsPerKey: 5000,
			Handler: func(_ context.Context, record *kgo.Record) error {
				g.process(m, record, func() {})
				return nil
			},
		})
		if assert.NoError(g.T, err) {
			assert.NoError(g.T, w.Run(ctx))
		}
	})
}
