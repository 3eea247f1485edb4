package stuck

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var (
	only     = flag.String("rows", "", "a regular expression of the rows to run")
	traceDir = flag.String("timelines", "", "a directory for the timeline of each row; by default failed rows leave theirs in a temporary one")
	patience = flag.Duration("patience", testbed.Patience, "how long a group may take for one step; a probe may take three times as long")
)

func TestMain(m *testing.M) { testbed.Main(m, kafkaOptions()) }

func kafkaOptions() realkafka.Options {
	return realkafka.Options{OneController: true, Heap: "512m", Properties: testbed.Properties(map[string]string{
		"auto.leader.rebalance.enable":          "false",
		"group.consumer.session.timeout.ms":     "10000",
		"group.consumer.min.session.timeout.ms": "10000",
		"min.insync.replicas":                   "1",
		"log.cleaner.backoff.ms":                "500",
		"log.cleaner.dedupe.buffer.size":        "4194304",
		"log.index.size.max.bytes":              "65536",

		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
	})}
}

func TestTable(t *testing.T) {
	runRows(t, slices.Concat(incidentRows(), innocentRows(), inputRows(), logRows(), operationRows(), sparedRows(), resetRows(), arrivalRows()))
}

// A row is one application on a topic of its own, and a story. In the end the application must have handled each required record, in order.
type row struct {
	story string
	app   application
	play  func(*deployment)
	quick bool // it runs with -short
	named bool // it takes long, and runs only if -rows selects it

	// prepare gives the row daemons of its own, and may change their options. Of the deployment it may use only the fields that it sets.
	prepare func(*testing.T, *deployment, *testbed.Options)
}

func ownDaemons(*testing.T, *deployment, *testbed.Options) {}

func (r row) name() string { return r.story + "-" + r.app.String() }

func (r row) selected() bool {
	if *only != "" {
		return regexp.MustCompile(*only).MatchString(r.name())
	}
	return r.quick || !testing.Short() && !r.named
}

// runRows runs the selected rows side by side.
func runRows(t *testing.T, rows []row) {
	rows = slices.DeleteFunc(rows, func(r row) bool { return !r.selected() })
	o := testbed.Options{
		Daemons:  3,
		Producer: producerOptions,
		Args: []string{
			"--group.consumer.session.timeout.ms=10000", "--group.consumer.heartbeat.interval.ms=1000", "--lag-interval=2s",
			"--raft-heartbeat-timeout=3s", // an election on a busy machine would end the probes of all rows
		},
	}
	var shared *testbed.Bed
	var turn sync.Mutex
	for _, r := range rows {
		if shared == nil && r.prepare == nil {
			shared = testbed.Start(t, o)
		}
		command := r.app.install(t)
		t.Run(r.name(), func(t *testing.T) {
			d := &deployment{app: r.app, group: r.name(), command: command, ledger: newLedger(), stopFeed: func() {}}
			options := o
			if r.prepare != nil { // before any row runs: a broker that starts among them times out
				r.prepare(t, d, &options)
			}
			t.Parallel()
			turn.Lock()
			time.AfterFunc(r.app.startTime(), turn.Unlock)
			r.run(t, d, options, shared)
		})
	}
}

var producerOptions = []kgo.Opt{
	kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
	kgo.ProducerBatchCompression(kgo.GzipCompression()), // kafkajs has no other codec
}

func (r row) run(t *testing.T, d *deployment, o testbed.Options, shared *testbed.Bed) {
	o.Topic.Partitions = r.app.partitions
	if r.prepare == nil {
		d.Bed = shared.WithOtherTopic(t, o)
	} else {
		d.Bed = testbed.Start(t, o)
	}
	d.topics = []string{d.Topic}
	d.bootstrap = d.Daemons.Bootstrap()
	d.background = testbed.NewBackground(t)
	defer d.report()
	r.play(d)
	d.stopFeed()
	d.awaitHandled("all records are handled")
	require.NoError(t, d.verdict().Err())
}

func (d *deployment) figure(format string, args ...any) {
	d.figures = append(d.figures, fmt.Sprintf(format, args...))
}

// report prints the row's line of the table, and writes its timeline.
func (d *deployment) report() {
	v := d.verdict()
	d.T.Logf("%s | %d records, %d not handled, %d out of order | repeats: %s | %s",
		d.group, v.Records, len(v.Lost), len(v.Violations), v.Causes(), strings.Join(d.figures, ", "))
	if d.T.Failed() {
		d.run("groups", "describe", d.group, "--verbose")
	}
	d.WriteTimeline(*traceDir, d.group, d.Events())
}
