package scale

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var (
	brokers  = flag.Int("brokers", 3, "the number of brokers, and of daemons unless a row needs a cluster")
	patience = flag.Duration("patience", testbed.Patience, "the longest wait for an application or a command")
)

// partitions is the real size of every input.
const partitions = 2

func TestMain(m *testing.M) {
	flag.Parse()
	testbed.Main(m, kafkaOptions(*brokers))
}

func kafkaOptions(brokers int) realkafka.Options {
	return realkafka.Options{Brokers: brokers, Heap: "512m", Properties: testbed.Properties(map[string]string{
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
		"log.cleaner.backoff.ms":         "1000",
		"log.cleaner.dedupe.buffer.size": "4194304",
	})}
}

// A client is a release of Kafka Streams with a group protocol.
type client string

const (
	streamsProtocol client = "streams"
	classic         client = "classic"
	classic39       client = "classic-3.9"
)

var protocols = []client{streamsProtocol, classic}

// forEach runs a parallel subtest for each client.
func forEach(t *testing.T, clients []client, test func(*testing.T, client)) {
	t.Parallel()
	for _, c := range clients {
		t.Run(string(c), func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

// table runs each row with each protocol.
func table(t *testing.T, rows map[string]func(*testing.T, client)) {
	t.Parallel()
	for name, test := range rows {
		t.Run(name, func(t *testing.T) { forEach(t, protocols, test) })
	}
}

// A row has daemons, and inputs under load.
type row struct {
	testbed.Operator
	topology *topology
	user     string // see testbed.Options
	dir      string // of logs and state
	load     *load
}

func newRow(t *testing.T, topology *topology, o testbed.Options) *row {
	t.Helper()
	o.Args = append(o.Args, fmt.Sprint("--group.streams.num.standby.replicas=", topology.standbys))
	r := newIdleRow(t, topology, o)
	r.onPlainKafka(1)
	r.load = newLoad(r)
	r.load.resume()
	return r
}

// newIdleRow returns a row without a load.
func newIdleRow(t *testing.T, topology *topology, o testbed.Options) *row {
	t.Helper()
	o.Topic.Partitions = partitions
	o.Daemons = cmp.Or(o.Daemons, *brokers)
	o.Args = append(o.Args, "--group.streams.session.timeout.ms=10000", "--group.streams.initial.rebalance.delay.ms=0")
	r := &row{Bed: testbed.Start(t, o), Patience: *patience, topology: topology, user: o.User, dir: testbed.LogDir(t)}
	r.Transcript = r.logFile("commands")
	t.Cleanup(r.deleteTopics)
	t.Cleanup(r.keepLogs)
	return r
}

// deleteTopics deletes the topics that are named after the row's input. Each partition that stays slows the replication for later rows.
func (r *row) deleteTopics() {
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	own := regexp.MustCompile(`\b` + r.Topic + `\b`)
	topics, err := r.Admin().ListTopics(ctx)
	if err == nil {
		_, err = r.Admin().DeleteTopics(ctx, slices.DeleteFunc(topics.Names(), func(name string) bool { return !own.MatchString(name) })...)
	}
	if err != nil {
		r.note("the topics stay: %v", err)
	}
}

// keepLogs adds the logs of the servers to the directory of a failed row.
func (r *row) keepLogs() {
	if !r.T.Failed() {
		return
	}
	for _, n := range r.Daemons.Nodes {
		r.logFile(fmt.Sprint("daemon-", n.ID)).WriteString(n.Log.String())
	}
	for _, b := range r.Kafka.Brokers() {
		text, _ := os.ReadFile(filepath.Join(r.Kafka.Dir(), fmt.Sprint(b.ID), "console.log"))
		r.logFile(fmt.Sprint("broker-", b.ID)).Write(text)
	}
}

// logFile opens a log for appending, until the test ends.
func (r *row) logFile(name string) *os.File {
	file, err := os.OpenFile(filepath.Join(r.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	require.NoError(r.T, err)
	r.T.Cleanup(func() { file.Close() })
	return file
}

// note logs a step with the time of day, by which it is found in the other logs.
func (r *row) note(format string, args ...any) {
	r.T.Helper()
	r.T.Log(time.Now().Format("15:04:05.0"), fmt.Sprintf(format, args...))
}

// isEmpty returns a check that a group has no members.
func (r *row) isEmpty(group string) func() error {
	admin := r.DaemonAdmin()
	return func() error {
		groups, err := admin.ListGroups(r.T.Context())
		return unless(groups[group].State == "Empty", "%+v, %v", groups[group], err)
	}
}

// unless returns an error unless a condition holds.
func unless(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}
