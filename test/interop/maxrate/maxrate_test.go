package maxrate

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/suite"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	rate    = 20
	backlog = 10_000
	// slack is the seconds of the rate by which a group may be ahead in any span. librdkafka goes on fetching while a busy machine
	// holds up its driver, for about as long. Without the limit a group would be 500 s ahead.
	slack = 10
	// tolerance is for the usual rate, which such a burst does not change.
	tolerance = 1.05
	// startTime is for a JVM among many.
	startTime = 5 * time.Minute
)

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{OneController: true, Heap: "512m", Properties: testbed.Properties(nil)})
}

// A group is the members of one client on a topic with one partition, and what they have handled.
type group struct {
	ledger  *numbered.Ledger
	numbers []int // of each record among those of its key, by offset

	mu     sync.Mutex
	times  []int64
	onLane map[string]bool // by pod
}

func (g *group) note(p *pods.Pod, line member.Line) {
	if line.Event != "record" {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.times = append(g.times, line.Time)
	if line.Partition > 0 {
		g.onLane[p.Name] = true
	}
	_ = g.ledger.Add(numbered.Delivery{Partition: line.Partition, Key: *line.Key, Number: g.numbers[line.Offset]}) // the tally has it
}

func (g *group) state() (handled, onLanes int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.times), len(g.onLane)
}

// ahead returns the most records by which the group has exceeded its rate in any span.
func (g *group) ahead() (most float64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, debt := 1, 0.0; i < len(g.times); i++ {
		debt = max(debt-rate*float64(g.times[i]-g.times[i-1])/1e6, 0) + 1
		most = max(most, debt)
	}
	return most
}

// usualRate returns the median rate over all runs of five seconds' records among the latest ones.
func (g *group) usualRate(latest int) float64 {
	const run = 5 * rate
	g.mu.Lock()
	defer g.mu.Unlock()
	times := slices.Sorted(slices.Values(g.times[len(g.times)-latest:]))
	var spans []int64
	for i := run; i < len(times); i++ {
		spans = append(spans, times[i]-times[i-run])
	}
	slices.Sort(spans)
	return 1e6 * run / float64(spans[len(spans)/2])
}

// Each client reads a backlog alone, and then on lanes beside a second member. Two groups of each library share its default client id.
func TestEachClientKeepsToTheRate(t *testing.T) {
	clients := make(map[string]*suite.Client)
	for _, name := range []string{
		pods.Java, pods.Java + " consumer", "spring-kafka", "spring-kafka consumer", pods.Librdkafka, pods.Librdkafka + " consumer",
		pods.Franz, pods.Franz + " consumer", "kafkajs",
	} {
		driver, variant, _ := strings.Cut(name, " ")
		clients[name] = pods.Driver(t, driver, variant)
	}
	daemons := testbed.Start(t, testbed.Options{Daemons: 3})
	for name, client := range clients {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			keepsToTheRate(t, daemons.WithOtherTopic(t, testbed.Options{}), client)
		})
	}
}

func keepsToTheRate(t *testing.T, bed *testbed.Bed, client *suite.Client) {
	g, id := &group{ledger: numbered.NewLedger(), onLane: make(map[string]bool)}, bed.GroupID("limited")
	var records []*kgo.Record
	for i := range backlog {
		key := fmt.Sprint("key-", i%97)
		records, g.numbers = append(records, kgo.KeyStringRecord(key, "value")), append(g.numbers, g.ledger.Next(key))
	}
	bed.Produce(bed.Direct, records)
	bed.Command(t, "lanes", "enable", id, fmt.Sprint("--max-rate=", rate))
	var timeline testbed.Timeline
	set := pods.NewSet(t, pods.Watch{Timeline: &timeline, Line: g.note}, func(*pods.Pod) *exec.Cmd {
		return client.Command(bed.Daemons.Bootstrap(), bed.Topic, id, member.DefaultID, "")
	})
	keepsRate := func(where string) {
		const more = 20 * rate
		before, _ := g.state()
		bed.Await(fmt.Sprint(more, " more records are handled"), func(c *assert.CollectT) {
			handled, _ := g.state()
			require.GreaterOrEqual(c, handled, before+more)
		})
		usual := g.usualRate(more)
		t.Logf("%.1f records a second %s; at most %.0f records ahead", usual, where, g.ahead())
		require.LessOrEqual(t, usual, tolerance*rate, where)
	}
	start := func() {
		p, began := set.Start(pods.Daemon), time.Now()
		testbed.Until(t, startTime, testbed.Interval, "the new member works", func() error {
			if p.Work() == 0 {
				return errors.New("it has handled no record")
			}
			return nil
		})
		t.Logf("%s works after %v", p.Name, time.Since(began).Round(time.Second))
	}
	start()
	keepsRate("in the whole partition")
	start()
	bed.Await("both members have lanes", func(c *assert.CollectT) {
		_, onLanes := g.state()
		require.Equal(c, 2, onLanes)
	})
	keepsRate("on lanes")
	bed.Await("the rate is said to limit the group", func(c *assert.CollectT) {
		out, err := bed.Cmd("groups", "describe", id).Output()
		require.NoError(c, err)
		require.Contains(c, string(out), "--max-rate is what limits the group")
		require.NotContains(c, string(out), "another reader")
	})
	require.LessOrEqual(t, g.ahead(), float64(slack*rate))

	bed.Command(t, "lanes", "enable", id, "--max-rate=0")
	bed.Await("the backlog is handled", func(c *assert.CollectT) { require.Zero(c, g.ledger.Tally().Lost) })
	require.NoError(t, g.ledger.ExactlyOnce())
}
