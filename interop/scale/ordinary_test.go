package scale

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/interop/suite"
	"github.com/coordinatord/coordinatord/interop/testbed"
)

// An ordinaryHost is a process of testdata/Ordinary.java, with daemons. Its applications share both.
type ordinaryHost struct {
	shared  *row
	mu      sync.Mutex
	lines   io.Writer
	answers chan string
}

func newOrdinaryHost(t *testing.T) *ordinaryHost {
	o := testbed.Options{Daemons: *brokers, Args: []string{"--group.streams.initial.rebalance.delay.ms=0", "--group.streams.session.timeout.ms=10000"}}
	r := &row{Bed: testbed.Start(t, o), topology: &topology{stores: []string{"state"}}}
	libs, err := realkafka.Install(t.Context())
	require.NoError(t, err)
	program, err := suite.JavaWith(t.Context(), libs, "interop/scale/testdata/Ordinary.java")
	require.NoError(t, err)
	r.dir, err = os.MkdirTemp("", "interop-scale-") //nolint:usetesting // a failed row keeps its logs
	require.NoError(t, err)
	t.Cleanup(r.keepLogs)
	h := &ordinaryHost{shared: r, answers: make(chan string, 1)}
	cmd := exec.Command("java", append([]string{"-Djava.io.tmpdir=" + r.dir, "-Dlog4j2.configurationFile=testdata/log4j2.properties"}, program[1:]...)...)
	cmd.Stderr = r.logFile("applications")
	cmd.Stdout = testbed.Lines(func(line []byte) { h.answers <- string(line) })
	h.lines, err = cmd.StdinPipe()
	require.NoError(t, err)
	testbed.StartProcess(t, "applications", cmd)
	return h
}

// An ordinary is an application of a host, with its own topics. It has no load, and no judge.
type ordinary struct {
	*application
	host *ordinaryHost
	kind string // the topology
}

// ordinaryKeys is the number of records in each round.
const ordinaryKeys = 200

func (h *ordinaryHost) application(t *testing.T, c client, kind string, partitions int32) *ordinary {
	r := *h.shared
	r.Bed = r.WithOtherTopic(t, testbed.Options{Topic: testbed.Topic{Partitions: partitions}})
	t.Cleanup(r.deleteTopics)
	r.CreateTopic(r.Topic+"-results", testbed.Topic{})
	a := &application{row: &r, id: r.Topic + ".app", client: c}
	a.settings = []string{
		"bootstrap.servers=" + r.Daemons.Bootstrap(), "topic=" + r.Topic, "group.protocol=" + string(c),
		"commit.interval.ms=300", "repartition.purge.interval.ms=300",
	}
	if c == classic {
		a.settings = append(a.settings, "consumer.session.timeout.ms=10000", "consumer.heartbeat.interval.ms=500")
		a.flags = []string{"--assume-plain-topology"}
	}
	return &ordinary{a, h, kind}
}

func (a *ordinary) ask(words ...string) string {
	a.host.mu.Lock()
	defer a.host.mu.Unlock()
	fmt.Fprintln(a.host.lines, strings.Join(words, " "))
	select {
	case answer := <-a.host.answers:
		return answer
	case <-time.After(*patience):
		a.T.Fatalf("no answer to %q", words)
		return ""
	}
}

func (a *ordinary) starts(settings ...string) {
	id := a.id
	a.ask(slices.Concat([]string{"start", id, a.kind}, a.settings, settings)...)
	a.T.Cleanup(func() { a.ask("stop", id) })
}

func (a *ordinary) stops() {
	a.ask("stop", a.id)
	admin := a.DaemonAdmin()
	a.until("the group is empty", func() error {
		groups, err := admin.ListGroups(a.T.Context())
		return unless(groups[a.id].State == "Empty", "%+v, %v", groups[a.id], err)
	})
}

func (a *ordinary) hasTasks(want int) {
	a.until(fmt.Sprint("it has tasks: ", want), func() error {
		tasks := a.ask("tasks", a.id)
		return unless(tasks == fmt.Sprint(want), "it has %s", tasks)
	})
}

// writes writes a round within one window. keyFormat takes a number; "" gives records without a key.
func (a *ordinary) writes(topic, keyFormat string) {
	records := make([]*kgo.Record, ordinaryKeys)
	for n := range records {
		records[n] = &kgo.Record{Topic: topic, Value: fmt.Append(nil, "page-", n), Timestamp: firstRound.Add(time.Duration(n) * time.Millisecond)}
		if keyFormat != "" {
			records[n].Key = fmt.Appendf(nil, keyFormat, n)
		}
	}
	a.Produce(a.Producer(), records)
}

// hasResults waits until the last result of each key has a prefix.
func (a *ordinary) hasResults(prefix string) {
	a.T.Helper()
	a.until("all results begin with "+prefix, func() error {
		right := map[string]bool{}
		for _, r := range a.readAll(a.endOffsets(a.Topic + "-results")) {
			delete(right, string(r.Key))
			if strings.HasPrefix(string(r.Value), prefix) {
				right[string(r.Key)] = true
			}
		}
		return unless(len(right) == ordinaryKeys, "%d of %d do", len(right), ordinaryKeys)
	})
}

// begins starts the application, and waits until it has processed and committed a first round.
func (a *ordinary) begins(keyFormat string, settings ...string) {
	a.writes(a.Topic, keyFormat)
	a.starts(settings...)
	a.hasResults("")
	admin := a.DaemonAdmin()
	a.until("all is committed", func() error {
		topics, err := a.Admin().ListTopics(a.T.Context())
		require.NoError(a.T, err)
		inputs := slices.DeleteFunc(topics.Names(), func(name string) bool {
			return name != a.Topic && name != a.Topic+"-names" && (!strings.HasPrefix(name, a.id) || !strings.HasSuffix(name, "-repartition"))
		})
		offsets, err := admin.FetchOffsets(a.T.Context(), a.id)
		for _, end := range a.endOffsets(inputs...).Offsets().Sorted() {
			if at := offsets[end.Topic][end.Partition].At; at != end.At {
				return fmt.Errorf("%s is at %d of %d", end.Topic, at, end.At)
			}
		}
		return err
	})
}
