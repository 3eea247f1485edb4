package oneport

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/suite"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	partitions = 2 // one on each broker
	members    = 2 * partitions
	keys       = 32 // of each partition
)

func TestLanesThroughOnePort(t *testing.T) {
	for _, consumer := range suite.Consumers() {
		for _, client := range []*suite.Client{consumer.Classic, consumer} {
			t.Run(client.Name, func(t *testing.T) { useLanes(t, client) })
		}
	}
}

func useLanes(t *testing.T, client *suite.Client) {
	require.NoError(t, suite.Install(t.Context(), []*suite.Client{client}))
	f := start(t)
	f.startHAProxy()
	f.awaitNames()
	topics, err := f.Admin().ListTopics(t.Context(), f.Topic)
	require.NoError(t, err)
	led := topics[f.Topic].Partitions
	require.ElementsMatch(t, []int32{lowBroker, highBroker}, []int32{led[0].Leader, led[1].Leader})

	g := &group{front: f, producer: f.Producer(kgo.RecordPartitioner(kgo.ManualPartitioner())), keys: map[int32][]*string{}}
	for i := range members {
		g.join(client, fmt.Sprint("m", i))
	}
	g.awaitLanes()
	g.requireOwnAddresses()

	victim, err := f.Daemons.Advertised(t.Context(), highBroker)
	require.NoError(t, err)
	g.killed = time.Now().UnixNano()
	victim.Kill()
	g.awaitLanes()

	verdict := g.judge()
	require.NoError(t, verdict.Err(), verdict.Examples())
	t.Logf("%d records; repeats: %s", verdict.Records, verdict.Causes())
}

// A group consumes the bed's topic, and has its name.
type group struct {
	*front
	producer *kgo.Client
	keys     map[int32][]*string // of the records so far
	killed   int64               // when a daemon was; 0: none yet

	mu      sync.Mutex
	calls   []oracle.HandlerCall
	onLanes map[string]bool // the members that have got a record of this round under a lane number
}

func (g *group) join(client *suite.Client, name string) {
	cmd := g.asClient(client.Command(g.address("bootstrap"), g.Topic, g.Topic, name, ""))
	cmd.Stdout = testbed.Lines(func(text []byte) {
		var line member.Line
		if json.Unmarshal(text, &line) != nil || line.Event != "record" {
			return
		}
		at := time.UnixMicro(line.Time).UnixNano()
		call := oracle.HandlerCall{Member: name, Worker: name, Offset: line.Offset, Key: line.Key, Begun: at, Ended: at, Done: true}
		fmt.Sscanf(*line.Key, "%d-", &call.Partition)
		g.mu.Lock()
		defer g.mu.Unlock()
		g.calls = append(g.calls, call)
		if line.Partition >= partitions {
			g.onLanes[name] = true
		}
	})
	testbed.StartProcess(g.T, name, cmd)
}

// awaitLanes produces in rounds, until all members get records of one round from lanes.
func (g *group) awaitLanes() {
	for deadline := time.Now().Add(testbed.Patience); g.round() < members; {
		require.True(g.T, time.Now().Before(deadline), "not every member reads a lane")
	}
}

// round produces a record of each key and awaits them all. It returns how many members have read lanes.
func (g *group) round() int {
	g.mu.Lock()
	g.onLanes = map[string]bool{}
	g.mu.Unlock()
	var records []*kgo.Record
	for partition := range int32(partitions) {
		for i := range keys {
			key := fmt.Sprintf("%d-%d", partition, i)
			records = append(records, &kgo.Record{Partition: partition, Key: []byte(key)})
			g.keys[partition] = append(g.keys[partition], &key)
		}
	}
	g.Produce(g.producer, records)
	time.Sleep(testbed.Interval) // bounds the load
	g.Await("all records are handled", func(c *assert.CollectT) { require.Empty(c, g.judge().Lost) })
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.onLanes)
}

func (g *group) judge() *oracle.Verdict {
	g.mu.Lock()
	defer g.mu.Unlock()
	evidence := oracle.Evidence{Unit: time.Nanosecond, Keys: g.keys, HandlerCalls: slices.Clone(g.calls)}
	evidence.Explain = func(_, again *oracle.HandlerCall) oracle.Cause {
		if g.killed != 0 && again.Begun > g.killed {
			return oracle.ByOutage
		}
		return oracle.Unexplained
	}
	return evidence.Judge()
}

// requireOwnAddresses requires that the daemons know the members by their own address, and not by one of HAProxy's.
func (g *group) requireOwnAddresses() {
	g.Await("the members have their own address", func(c *assert.CollectT) {
		_, body, err := g.Daemons.Nodes[0].Get(g.T.Context(), httpapi.GroupPath(g.Topic))
		require.NoError(c, err)
		var described httpapi.Group
		require.NoError(c, json.Unmarshal(body, &described))
		require.Len(c, described.Members, members)
		for _, m := range described.Members {
			require.Equal(c, "/127.0.0.1", m.Host)
		}
	})
}
