package streams

import (
	"context"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/jvm"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// patience bounds each wait: on a busy machine an application takes a minute to start.
const patience = 3 * time.Minute

func TestMain(m *testing.M) { testbed.Main(m, kafkaOptions) }

// startLab starts daemons beside the Kafka of all tests.
func startLab(t *testing.T, o testbed.Options) *Lab {
	t.Helper()
	dir := testbed.LogDir(t)
	o.Dir = filepath.Join(dir, "daemons")
	o.Args = append([]string{initialDelay}, o.Args...)
	b := testbed.Start(t, o)
	return &Lab{bin: testbed.Binary(), dir: dir, cluster: b.Kafka, daemon: b.Daemons, kafka: b.Admin()}
}

// opened has the labs of open. No test here is parallel.
var opened = map[*testing.T]*Lab{}

// open returns the test's lab of one daemon, which the first call starts.
func open(t *testing.T) *Lab {
	t.Helper()
	if opened[t] == nil {
		opened[t] = startLab(t, testbed.Options{})
		t.Cleanup(func() { require.NoError(t, opened[t].daemon.Stop()) })
	}
	return opened[t]
}

// An application reads a topic or a view through the daemon, in any number of instances.
type application struct {
	t        *testing.T
	lab      *Lab
	name     string // what comes of it is in the topic of this name with -results
	topology string
	settings []string
}

func newApplication(t *testing.T, name, topology, topic string, settings ...string) *application {
	t.Helper()
	return open(t).application(t, name, topology, topic, settings...)
}

func (l *Lab) application(t *testing.T, name, topology, topic string, settings ...string) *application {
	t.Helper()
	require.NoError(t, l.CreateTopic(t.Context(), name+"-results", 1))
	return &application{t, l, name, topology, append([]string{
		"bootstrap.servers=" + l.daemon.Bootstrap(), "application.id=" + name, "topic=" + topic, "num.stream.threads=4",
		"consumer.session.timeout.ms=6000", "consumer.heartbeat.interval.ms=500",
	}, settings...)}
}

// view creates a topic and its view.
func view(t *testing.T, topic string, partitions int32, factor int) string {
	t.Helper()
	return open(t).view(t, topic, partitions, factor)
}

func (l *Lab) view(t *testing.T, topic string, partitions int32, factor int) string {
	t.Helper()
	name := fmt.Sprintf("%s.x%d", topic, factor)
	require.NoError(t, l.CreateTopic(t.Context(), topic, partitions))
	require.NoError(t, l.CreateView(t.Context(), name, topic, factor))
	return name
}

// A questioned instance answers questions about itself.
type questioned struct {
	jvm.Instance
	port string // by which other instances know it; nothing listens there
}

// start starts an instance, which finds the state that an earlier one of the same number has left.
func (a *application) start(number int) *questioned {
	a.t.Helper()
	q := &questioned{port: fmt.Sprint(number)}
	args := append([]string{a.topology, "application.server=127.0.0.1:" + q.port}, a.settings...)
	program := jvm.Compile(a.t, "test/interop/drivers/java/Streams.java").With(jvm.LogWarnings)
	q.Instance = program.Run(a.t, jvm.Options{Disk: a.dir(number), Patience: patience}, args...)
	a.t.Cleanup(func() {
		if a.t.Failed() && q.Running() == nil {
			_ = q.Signal(syscall.SIGCONT)
			q.Ask("threads")
		}
	})
	return q
}

// dir is where an instance keeps its state. Its log lies beside it.
func (a *application) dir(number int) string {
	return filepath.Join(a.lab.dir, a.name, fmt.Sprint(number))
}

// until waits for something that takes its time.
func until(t *testing.T, what string, ask func(ctx context.Context) (bool, error)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, poll(ctx, pollEvery, func() (bool, error) { return ask(ctx) }), what)
}

// results waits until there are so many, and returns them.
func (a *application) results(n int) []*kgo.Record {
	a.t.Helper()
	until(a.t, fmt.Sprintf("%s has %d results", a.name, n), func(ctx context.Context) (bool, error) {
		have, err := a.lab.records(ctx, a.name+"-results")
		return have >= int64(n), err
	})
	records, err := a.lab.read(a.t.Context(), a.name+"-results")
	require.NoError(a.t, err)
	return records
}

// counted waits until all orders are counted, and checks the counts.
func (a *application) counted(o Orders) {
	a.t.Helper()
	counts, err := countsOf(a.results(len(o)))
	require.NoError(a.t, err)
	require.Empty(a.t, o.wrong(counts))
}

// committed waits until the application has committed all orders. Their topic has one partition, so that they have their places as
// offsets, and the view has eight.
func (a *application) committed(o Orders, view string) {
	a.t.Helper()
	last := map[int32]int64{}
	for n, customer := range o {
		last[int32(partitionOf(customer, 8))] = int64(n)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(a.lab.daemon.Addrs()...))
	require.NoError(a.t, err)
	defer client.Close()
	until(a.t, a.name+" has committed", func(ctx context.Context) (bool, error) {
		offsets, err := kadm.NewClient(client).FetchOffsets(ctx, a.name)
		if err != nil {
			return false, err
		}
		for p, n := range last {
			if at, ok := offsets.Lookup(view, p); !ok || at.At <= n {
				return false, at.Err
			}
		}
		return true, nil
	})
}
