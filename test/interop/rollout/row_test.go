package rollout

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var (
	only     = flag.String("rows", "", "a regular expression of the rows to run; with -short they run on one broker")
	traceDir = flag.String("timelines", "", "a directory for the timeline of each row; by default failed rows leave theirs in a temporary one")
	patience = flag.Duration("patience", testbed.Patience, "how long a group may take for one step before it counts as stalled")
)

func TestMain(m *testing.M) { testbed.Main(m, kafkaOptions(1)) }

func kafkaOptions(brokers int) realkafka.Options {
	session := fmt.Sprint(sessionTimeout.Milliseconds())
	return realkafka.Options{Brokers: brokers, Heap: "512m", Properties: testbed.Properties(map[string]string{
		"log.index.size.max.bytes":                                    "65536",
		"offsets.topic.num.partitions":                                "3",
		"group.consumer.heartbeat.interval.ms":                        "2000",
		"group.consumer.min.heartbeat.interval.ms":                    "2000",
		"group.consumer.session.timeout.ms":                           session,
		"group.consumer.min.session.timeout.ms":                       session,
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
	})}
}

// A row is one application and the deploys that it goes through. It has a topic of its own.
type row struct {
	story string // begins the row's name
	app   application
	play  func(*deployment)
	quick bool // it runs with -short

	// With any of these, it has daemons of its own too.
	daemons int      // at least so many
	args    []string // of each daemon
	// prepare changes the bed's options. Of the deployment it may use only the fields that it sets.
	prepare func(*testing.T, *deployment, *testbed.Options)
}

func (r row) name() string { return r.story + "-" + r.app.String() }

func (r row) selected() bool { return selected(r.name(), r.quick) }

// selected reports whether the flags choose a row; quick says that the short form has it.
func selected(name string, quick bool) bool {
	if *only == "" {
		return quick || !testing.Short()
	}
	return regexp.MustCompile(*only).MatchString(name)
}

// runRows runs the selected rows side by side. It calls setting once, if there are any.
func runRows(t *testing.T, setting func(*testing.T) testbed.Options, rows []row) {
	rows = slices.DeleteFunc(rows, func(r row) bool { return !r.selected() })
	if len(rows) == 0 {
		return
	}
	o := setting(t)
	o.Producer = []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0)}
	o.Args = []string{fmt.Sprint("--group.consumer.session.timeout.ms=", sessionTimeout.Milliseconds())}
	var turn sync.Mutex
	var shared *testbed.Bed
	if slices.ContainsFunc(rows, row.sharesDaemons) {
		shared = testbed.Start(t, o)
	}
	for _, r := range rows {
		command := r.app.install(t)
		t.Run(r.name(), func(t *testing.T) {
			t.Parallel()
			r.awaitTurn(&turn)
			r.run(t, o, shared, command)
		})
	}
}

// awaitTurn staggers the rows. Many JVMs that start at once starve the brokers until sessions expire.
func (r row) awaitTurn(turn *sync.Mutex) {
	gap := time.Second
	if r.app.library == java && !r.quick {
		gap = 6 * time.Second
	}
	turn.Lock()
	time.AfterFunc(gap, turn.Unlock)
}

func (r row) sharesDaemons() bool { return r.daemons == 0 && r.args == nil && r.prepare == nil }

func oneBroker(*testing.T) testbed.Options { return testbed.Options{} }

func threeOfEach(t *testing.T) testbed.Options {
	if testing.Short() {
		return oneBroker(t)
	}
	return testbed.Options{Kafka: testbed.StartKafka(t, kafkaOptions(3)), Daemons: 3}
}

func (r row) run(t *testing.T, o testbed.Options, shared *testbed.Bed, command podCommand) {
	d := &deployment{app: r.app, group: r.name(), command: command, history: newHistory(), authority: o.Authority, stopFeed: func() {}}
	o.Topic.Partitions = partitions
	o.Daemons = max(o.Daemons, r.daemons)
	o.Args = slices.Concat(o.Args, r.args)
	if r.prepare != nil {
		r.prepare(t, d, &o)
	}
	if r.sharesDaemons() {
		d.Bed = shared.WithOtherTopic(t, o)
	} else {
		d.Bed = testbed.Start(t, o)
	}
	d.background = testbed.NewBackground(t)
	d.pods = d.newPods()
	defer d.report()
	if r.app.transactional {
		d.readOutput()
	}
	r.play(d)
	d.drain()
	require.NoError(t, d.verdict().Err())
	require.Empty(t, d.doubleOwners(), "a partition had an owner on both sides")
}
