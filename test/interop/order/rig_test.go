package order

import (
	"fmt"
	"math"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/suite"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{Heap: "512m", Properties: testbed.Properties(nil)})
}

const (
	header    = "invoice"
	firstLane = 100
	forever   = math.MaxInt64
)

// A topic has what was written to it. Only the test's goroutine uses it.
type topic struct {
	*testbed.Bed
	operator testbed.Operator
	logs     map[int32][]*kgo.Record
	// partitionOf finds the real partition of a record that a driver has printed under the number of a lane.
	partitionOf func(key *string, offset int64) int32
}

func newTopic(t *testing.T, partitions int32, args ...string) *topic {
	t.Helper()
	bed := testbed.Start(t, testbed.Options{
		Topic: testbed.Topic{Partitions: partitions},
		Args:  append(args, "--group.consumer.heartbeat.interval.ms=1000"),
		// Some clients need further packages for any compression.
		Producer: []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())},
	})
	return &topic{Bed: bed, operator: testbed.Operator{Bed: bed, Patience: testbed.Patience}, logs: map[int32][]*kgo.Record{}}
}

func (tp *topic) write(records []*kgo.Record) {
	tp.Produce(tp.Direct, records)
	for _, r := range records {
		require.EqualValues(tp.T, len(tp.logs[r.Partition]), r.Offset)
		tp.logs[r.Partition] = append(tp.logs[r.Partition], r)
	}
}

func (tp *topic) size() (n int) {
	for _, log := range tp.logs {
		n += len(log)
	}
	return n
}

// A value is what a record stays in order by; nil: it has no order. The oracle shares no code with the daemon's rules.
type value func(*kgo.Record) *string

func textOf(b []byte) *string {
	if b == nil {
		return nil
	}
	return new(string(b))
}

func byKeyAlone(r *kgo.Record) *string { return textOf(r.Key) }
func byKey(r *kgo.Record) *string      { return new(string(r.Key)) }
func byNothing(*kgo.Record) *string    { return nil }

func byHeader(r *kgo.Record) *string {
	if len(r.Headers) == 0 {
		return new("")
	}
	return textOf(r.Headers[0].Value)
}

// A group is the pods of one driver, and their handler calls.
type group struct {
	*topic
	name     string
	timeline testbed.Timeline
	pods     *pods.Set
	orders   []oracle.Order

	mu          sync.Mutex
	calls       []call
	handled     map[recordID]bool
	uncommitted map[reader][]int // indexes of calls
}

type call struct {
	oracle.HandlerCall
	number    int32 // of the partition or lane
	committed bool
}

type recordID struct {
	partition int32
	offset    int64
}

type reader struct {
	pod    string
	number int32
}

func (tp *topic) newGroup(name string, driver *suite.Client, handler time.Duration) *group {
	g := &group{topic: tp, name: tp.GroupID(name), handled: map[recordID]bool{}, uncommitted: map[reader][]int{}}
	watch := pods.Watch{Timeline: &g.timeline, Line: func(p *pods.Pod, line member.Line) { g.note(p.Name, line, handler, driver.Name == spring) }}
	g.pods = pods.NewSet(tp.T, watch, func(*pods.Pod) *exec.Cmd {
		cmd := driver.Command(tp.Daemons.Bootstrap(), tp.Topic, g.name, member.DefaultID, "")
		cmd.Env = append(cmd.Env, fmt.Sprint("INTEROP_HANDLER_MS=", handler.Milliseconds()))
		if driver.Name == pods.Librdkafka { // A batch of its records may span a rebalance.
			cmd.Env = append(cmd.Env, "INTEROP_SETTINGS=max.poll.records=1")
		}
		return cmd
	})
	tp.T.Cleanup(func() {
		if tp.T.Failed() {
			for _, e := range slices.Concat(g.timeline.Events(), tp.DaemonEvents(g.name)) {
				tp.T.Log(g.name, testbed.Clock(e.At), e.Text)
			}
		}
	})
	return g
}

func (g *group) start(n int) {
	for range n {
		g.pods.Start(pods.Daemon)
	}
}

// note takes a line of a pod. If commitsAll is set, the driver prints no commits, and makes one before it gives anything up.
func (g *group) note(pod string, line member.Line, handler time.Duration, commitsAll bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch line.Event {
	case "record":
		h := oracle.HandlerCall{
			Member: pod, Partition: g.partitionOf(line.Key, line.Offset), Offset: line.Offset, Key: line.Key,
			Begun: line.Time - handler.Microseconds()/2, Ended: line.Time, Done: true, // timers of Node.js may fire early
		}
		r := reader{pod, line.Partition}
		g.uncommitted[r] = append(g.uncommitted[r], len(g.calls))
		g.calls = append(g.calls, call{h, line.Partition, commitsAll})
		g.handled[recordID{h.Partition, h.Offset}] = true
	case "committed":
		for number, next := range line.Offsets {
			r := reader{pod, number}
			g.uncommitted[r] = slices.DeleteFunc(g.uncommitted[r], func(i int) bool {
				g.calls[i].committed = g.calls[i].committed || g.calls[i].Offset < next
				return g.calls[i].committed
			})
		}
	case "assigned": // A later commit says nothing about the calls of an earlier assignment.
		for _, number := range line.Partitions {
			delete(g.uncommitted, reader{pod, number})
		}
	}
}

func (g *group) backlog() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.size() - len(g.handled)
}

// callsSince returns the calls that began after a time.
func (g *group) callsSince(at int64) []call {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(g.calls), func(c call) bool { return c.Begun < at })
}

// mayFollow lets the oracle accept an order from now on.
func (g *group) mayFollow(by value) {
	g.orders = append(g.orders, oracle.Order{
		From: testbed.Now(), To: forever,
		Value: func(partition int32, offset int64) *string { return by(g.logs[partition][offset]) },
	})
}

// mustFollow ends all orders but the last.
func (g *group) mustFollow() {
	for i := range len(g.orders) - 1 {
		g.orders[i].To = min(g.orders[i].To, testbed.Now())
	}
}

func (g *group) lanes(t require.TestingT) *laneconfig.Group {
	var described httpapi.Group
	g.Get(t, httpapi.GroupPath(g.name), &described)
	require.NotNil(t, described.Lanes)
	return described.Lanes
}

// judge waits for the last record. It allows a repeat only of a record whose commit was not acknowledged.
func (g *group) judge() {
	g.T.Helper()
	g.Await(g.name+" has handled all records", func(c *assert.CollectT) { require.Zero(c, g.backlog()) })
	e := oracle.Evidence{Keys: map[int32][]*string{}, Orders: g.orders, Unit: time.Microsecond}
	for partition, log := range g.logs {
		for _, r := range log {
			e.Keys[partition] = append(e.Keys[partition], textOf(r.Key))
		}
	}
	committed := map[oracle.HandlerCall]bool{}
	for _, c := range g.callsSince(0) {
		e.HandlerCalls, committed[c.HandlerCall] = append(e.HandlerCalls, c.HandlerCall), c.committed
	}
	e.Explain = func(before, _ *oracle.HandlerCall) oracle.Cause {
		if committed[*before] {
			return oracle.Unexplained
		}
		return oracle.ByPlain
	}
	v := e.Judge()
	require.NoError(g.T, v.Err(), v.Examples())
	g.T.Logf("%s: %d records; repeats: %s", g.name, v.Records, v.Causes())
}
