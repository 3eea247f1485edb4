package pause

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{OneController: true, Heap: "512m", Properties: testbed.Properties(nil)})
}

const (
	spring  = "spring-kafka"
	streams = "kafka-streams-4.4"
	worker  = "go-worker"

	// keys take turns in the only partition.
	keys = 16
	// session is that of the drivers' dynamic members.
	session = 6 * time.Second
)

type row struct {
	driver, variant string
	static          bool
}

var rows = []row{
	{driver: pods.Java},
	{driver: pods.Franz},
	{driver: pods.Librdkafka},
	{driver: "kafkajs"},
	{driver: spring},
	{driver: pods.Franz, variant: "eager", static: true},
	{driver: pods.Librdkafka, variant: "cooperative"},
	{driver: "sarama"},
	{driver: pods.Java, variant: "consumer"},
	{driver: pods.Franz, variant: "consumer"},
	{driver: pods.Librdkafka, variant: "consumer", static: true},
	{driver: worker},
	{driver: spring, variant: "consumer"},
	{driver: pods.Java, variant: "cooperative", static: true},
	{driver: streams},
	{driver: streams, variant: "streams"},
}

// Each group is paused, gets a second member meanwhile, resumes, and is reset while it runs. Plain consumers then do the same on lanes.
func TestPauseAndReplay(t *testing.T) {
	bed := testbed.Start(t, testbed.Options{Daemons: 3, Dir: testbed.LogDir(t)})
	for _, r := range rows {
		t.Run(strings.TrimSuffix(r.driver+"-"+r.variant, "-"), func(t *testing.T) {
			t.Parallel()
			g := startGroup(t, bed, r)
			g.awaitHandled(1)
			g.pause(func() { g.pods.Start(pods.Daemon) })
			g.replay(keys, "--to-offset", fmt.Sprint(keys))
			if r.driver != streams && r.driver != worker {
				g.Command(t, "lanes", "enable", g.name)
				g.awaitBothWork()
				g.pause(func() {})
				g.replay(0, "--by-duration", "1h")
				g.awaitBothWork()
			}
			g.judge()
		})
	}
}

// A group is an application, with the evidence of its handlers.
type group struct {
	*testbed.Bed
	name     string
	pods     *pods.Set
	timeline testbed.Timeline
	stopFeed func()

	mu      sync.Mutex
	calls   []oracle.HandlerCall
	targets []int64 // the offset at which each pass over the log begins
}

func startGroup(t *testing.T, shared *testbed.Bed, r row) *group {
	driver := pods.Driver(t, r.driver, r.variant)
	g := &group{Bed: shared.WithOtherTopic(t, testbed.Options{}), targets: []int64{0}}
	g.name = g.GroupID("app")
	if r.driver == streams {
		g.CreateTopic(g.Topic+"-counts", testbed.Topic{})
	}
	t.Cleanup(func() {
		if t.Failed() {
			g.WriteTimeline("", g.name, g.timeline.Events())
		}
	})
	g.pods = pods.NewSet(t, pods.Watch{Timeline: &g.timeline, Verbatim: true, Line: g.note}, func(p *pods.Pod) *exec.Cmd {
		return driver.Command(g.Daemons.Bootstrap(), g.Topic, g.name, g.Topic+p.Name, p.Instance)
	})
	g.pods.Static = r.static
	g.pods.Start(pods.Daemon)
	producer, written := g.Producer(kgo.ProducerBatchCompression(kgo.NoCompression())), 0 // kafkajs lacks snappy
	g.stopFeed = testbed.NewBackground(t).Feed(time.Second, func(ctx context.Context, _ int) error {
		var records []*kgo.Record
		for range keys / 2 {
			records = append(records, kgo.KeyStringRecord(keyAt(int64(written)), "value"))
			written++
		}
		return producer.ProduceSync(ctx, records...).FirstErr()
	})
	return g
}

func keyAt(offset int64) string { return fmt.Sprint("key-", offset%keys) }

func (g *group) note(p *pods.Pod, l member.Line) {
	if l.Event == "record" || l.Event == "end" {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.calls = append(g.calls, oracle.HandlerCall{Member: p.Name, Offset: l.Offset, Key: l.Key, Begun: l.Time, Ended: l.Time, Done: true})
	}
}

// passes divides the calls into passes over the log. A key begins the next one when its offset does not rise, so a repeat adds a pass.
func (g *group) passes() (passes [][]oracle.HandlerCall) {
	g.mu.Lock()
	defer g.mu.Unlock()
	slices.SortStableFunc(g.calls, func(a, b oracle.HandlerCall) int { return cmp.Compare(a.Begun, b.Begun) })
	last, pass := map[string]int64{}, map[string]int{}
	for _, c := range g.calls {
		if before, seen := last[*c.Key]; seen && c.Offset <= before {
			pass[*c.Key]++
		}
		if last[*c.Key] = c.Offset; pass[*c.Key] == len(passes) {
			passes = append(passes, nil)
		}
		passes[pass[*c.Key]] = append(passes[pass[*c.Key]], c)
	}
	return passes
}

func (g *group) logEnd() int64 {
	return testbed.Operator{Bed: g.Bed, Patience: testbed.Patience}.EndOffsets(g.Topic)[g.Topic][0].Offset
}

// awaitHandled waits until the latest pass has handled the present log and so many further records of each key.
func (g *group) awaitHandled(further int64) {
	g.T.Helper()
	end := max(g.logEnd(), keys) + further*keys
	g.Await("the records are handled", func(c *assert.CollectT) {
		passes := g.passes()
		require.GreaterOrEqual(c, len(passes), len(g.targets))
		below := slices.DeleteFunc(passes[len(g.targets)-1], func(c oracle.HandlerCall) bool { return c.Offset >= end })
		require.Len(c, below, int(end-g.targets[len(g.targets)-1]))
	})
}

func (g *group) awaitBothWork() {
	g.T.Helper()
	g.Await("the partition is split", func(c *assert.CollectT) {
		lanes := g.describe(c).Lanes
		require.True(c, lanes != nil && lanes.Split == 1)
	})
	since := testbed.Now()
	g.Await("both members work", func(c *assert.CollectT) {
		for _, p := range g.pods.Running {
			require.Greater(c, p.WorkedAt(), since, p.Name)
		}
	})
}

func (g *group) describe(t require.TestingT) (d httpapi.Group) {
	g.Get(t, httpapi.GroupPath(g.name), &d)
	return d
}

func (g *group) memberIDs(t require.TestingT) (ids []string) {
	for _, m := range g.describe(t).Members {
		ids = append(ids, m.MemberID)
	}
	slices.Sort(ids)
	return ids
}

// pause keeps the group paused for longer than a session, while records arrive.
func (g *group) pause(meanwhile func()) {
	g.T.Helper()
	g.timeline.Step("pause")
	g.Command(g.T, "groups", "pause", g.name)
	from := testbed.Now()
	meanwhile()
	var members []string
	g.Await("all pods are members", func(c *assert.CollectT) {
		require.Equal(c, "Stable", g.describe(c).State)
		members = g.memberIDs(c)
		require.Len(c, members, len(g.pods.Running))
	})
	time.Sleep(session + time.Second)
	require.Equal(g.T, members, g.memberIDs(g.T), "the members stay")
	for _, c := range slices.Concat(g.passes()...) {
		require.Less(g.T, c.Begun, from, "offset %d was handled during the pause", c.Offset)
	}
	g.timeline.Step("resume")
	g.Command(g.T, "groups", "resume", g.name)
	g.awaitHandled(1)
}

func (g *group) replay(to int64, target ...string) {
	g.T.Helper()
	members := g.memberIDs(g.T)
	g.timeline.Step("reset to %d", to)
	g.Command(g.T, append([]string{"groups", "reset-offsets", g.name, "--topic", g.Topic, "--running", "--execute"}, target...)...)
	g.targets = append(g.targets, to)
	g.awaitHandled(1)
	require.Equal(g.T, members, g.memberIDs(g.T), "no member has restarted")
}

// judge requires that each pass has begun at its target, and has handled the records of each key in order, once, and without a gap.
func (g *group) judge() {
	g.stopFeed()
	g.awaitHandled(0)
	passes := g.passes()
	require.Len(g.T, passes, len(g.targets), "only a reset repeats records")
	for i, calls := range passes {
		next := map[string]int64{}
		for offset := g.targets[i]; offset < g.targets[i]+keys; offset++ {
			next[keyAt(offset)] = offset
		}
		for _, c := range calls {
			require.Equal(g.T, next[*c.Key], c.Offset, "%s in pass %d", *c.Key, i)
			next[*c.Key] += keys
		}
	}
	for _, p := range g.pods.Running {
		require.False(g.T, p.Exited(), p.Name)
	}
}
