package scale

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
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

// A releaseHost is the one JVM of Releases.java.
type releaseHost struct {
	questions io.Writer
	answers   sync.Map // by tag: a chan string
}

func startReleaseHost(t *testing.T) *releaseHost {
	libs, err := realkafka.Install(t.Context())
	require.NoError(t, err)
	program, err := suite.JavaWith(t.Context(), libs, "interop/scale/testdata/Releases.java")
	require.NoError(t, err)
	log, err := os.CreateTemp("", "interop-releases-") //nolint:usetesting // a failed test keeps it
	require.NoError(t, err)
	t.Cleanup(func() {
		log.Close()
		if t.Failed() {
			t.Log("the log of the instances is", log.Name())
		} else {
			os.Remove(log.Name())
		}
	})
	h := &releaseHost{}
	cmd := exec.Command("java", slices.Insert(program[1:], len(program)-2, "-Dlog4j2.configurationFile=testdata/log4j2.properties", "-Xmx768m")...)
	cmd.Stderr = log
	cmd.Stdout = testbed.Lines(func(line []byte) {
		tag, answer, _ := strings.Cut(string(line), " ")
		if waiting, ok := h.answers.LoadAndDelete(tag); ok {
			waiting.(chan string) <- answer
		}
	})
	h.questions, err = cmd.StdinPipe()
	require.NoError(t, err)
	testbed.StartProcess(t, "releases", cmd)
	return h
}

// lifeKeys is the number of keys. Each has one record in a round, whose value is the round's number from 1.
const lifeKeys = 40

// A life is an exactly-once application through its releases. Each of its parts gives one result for each record.
type life struct {
	*row
	host     *releaseHost
	id       string
	client   client
	settings []string
	running  []string // instances, the oldest first
	results  string   // the topic
	rounds   int
}

func (h *releaseHost) life(t *testing.T, c client) *life {
	r := &row{Bed: testbed.Start(t, testbed.Options{
		Topic: testbed.Topic{Partitions: partitions}, Daemons: *brokers,
		Args: []string{"--group.streams.session.timeout.ms=10000", "--group.streams.initial.rebalance.delay.ms=0"},
	})}
	var err error
	r.dir, err = os.MkdirTemp("", "interop-scale-") //nolint:usetesting // a failed row keeps its logs
	require.NoError(t, err)
	t.Cleanup(r.deleteTopics)
	t.Cleanup(r.keepLogs)
	return (&life{row: r, host: h, client: c}).beside("shop." + r.Topic)
}

// beside returns another application on the same input.
func (l *life) beside(id string) *life {
	other := &life{row: l.row, host: l.host, client: l.client, id: id}
	other.newResults()
	l.T.Cleanup(func() { other.stop(len(other.running)) })
	return other
}

func (l *life) newResults() {
	l.results = "results-" + l.Topic + "-" + rand.Text()
	l.CreateTopic(l.results, testbed.Topic{})
}

func (l *life) ask(words ...string) string {
	tag, answer := rand.Text(), make(chan string, 1)
	l.host.answers.Store(tag, answer)
	fmt.Fprintln(l.host.questions, tag, strings.Join(words, " "))
	select {
	case text := <-answer:
		return text
	case <-time.After(*patience):
		l.T.Fatalf("no answer to %q", words)
		return ""
	}
}

// start adds an instance with an empty disk.
func (l *life) start(parts string) {
	name := rand.Text()
	args := []string{
		"start", name, "parts=" + parts, "application.id=" + l.id, "bootstrap.servers=" + l.Daemons.Bootstrap(), "topic=" + l.Topic,
		"results=" + l.results, "state.dir=" + filepath.Join(l.dir, name), "group.protocol=" + string(l.client), steady,
		"processing.guarantee=exactly_once_v2", "commit.interval.ms=500", "repartition.purge.interval.ms=1000", "statestore.cache.max.bytes=0",
		"producer.max.in.flight.requests.per.connection=1",
	}
	if l.client == classic {
		args = append(args, "consumer.session.timeout.ms=10000", "consumer.heartbeat.interval.ms=500")
	}
	l.ask(append(args, l.settings...)...)
	l.running = append(l.running, name)
}

// stop stops the oldest instances.
func (l *life) stop(count int) {
	for _, name := range l.running[:count] {
		l.ask("stop", name)
	}
	l.running = l.running[count:]
}

func (l *life) stopAll() {
	l.stop(len(l.running))
	admin := l.DaemonAdmin()
	l.until("the group is empty", func() error {
		groups, err := admin.ListGroups(l.T.Context())
		return unless(groups[l.id].State == "Empty", "%+v, %v", groups[l.id], err)
	})
}

// deploy replaces the instance, at the factor 2. Only a classic group admits two topologies at once.
func (l *life) deploy(parts string) { l.deployWithTasks(parts, 2*partitions) }

func (l *life) deployWithTasks(parts string, tasks int) {
	if l.client != classic {
		l.stopAll()
		l.start(parts)
		return
	}
	l.start(parts)
	l.await("both releases have tasks", func() error { return unless(l.ask("tasks", l.running[1]) != "0", "the new one has none") })
	l.stop(1)
	l.hasTasks(tasks) // as on Kafka, only a group leader of the new release creates its topics
}

// resetAt runs Kafka's tool. Later results go to a new topic.
func (l *life) resetAt(bootstrap string) {
	l.stopAll()
	require.Equal(l.T, "0", l.ask("reset", "-", "--bootstrap-server", bootstrap, "--application-id", l.id, "--input-topics", l.Topic))
	l.newResults()
}

func (l *life) scaleTo(factor int, flags ...string) {
	l.T.Helper()
	l.must(append([]string{"streams", "scale", l.id, "--factor", fmt.Sprint(factor), "--assume-plain-topology", "--assume-earliest"}, flags...)...)
}

func (l *life) write(rounds int) {
	var records []*kgo.Record
	for range rounds {
		l.rounds++
		for key := range lifeKeys {
			records = append(records, &kgo.Record{Topic: l.Topic, Key: fmt.Append(nil, "key-", key), Value: fmt.Append(nil, l.rounds)})
		}
	}
	require.NoError(l.T, l.Producer().ProduceSync(l.T.Context(), records...).FirstErr())
}

// createNames fills a table in which key-N has the value N.
func (l *life) createNames(size int32) {
	l.CreateTopic(l.Topic+"-names", testbed.Topic{Partitions: size})
	var records []*kgo.Record
	for key := range lifeKeys {
		records = append(records, &kgo.Record{Topic: l.Topic + "-names", Key: fmt.Append(nil, "key-", key), Value: fmt.Append(nil, key), Timestamp: firstRound})
	}
	require.NoError(l.T, l.Producer().ProduceSync(l.T.Context(), records...).FirstErr())
}

func (l *life) grow() {
	grown, err := l.Admin().UpdatePartitions(l.T.Context(), partitions+1, l.Topic)
	require.NoError(l.T, errors.Join(err, grown.Error()))
	l.AwaitPartitions(l.Admin(), l.Topic, partitions+1)
}

func (l *life) await(event string, check func() error) {
	l.T.Helper()
	l.until(event, func() error {
		for _, name := range l.running {
			require.NotContains(l.T, l.ask("state", name), "ERROR", l.id)
		}
		return check()
	})
	l.note("%s: %s", l.id, event)
}

// hasTasks waits for the number of tasks of the only instance's first sub-topology.
func (l *life) hasTasks(want int) {
	l.T.Helper()
	l.await(fmt.Sprintf("it has %d tasks", want), func() error {
		tasks := l.ask("tasks", l.running[0])
		return unless(tasks == fmt.Sprint(want) && l.ask("state", l.running[0]) == "RUNNING", "it has %s", tasks)
	})
}

// gives demands that a part has, for each key, each value from first to last once.
func (l *life) gives(part string, first, last int) {
	l.T.Helper()
	reader := l.committedReader(l.results)
	defer reader.Close()
	seen := map[string]bool{}
	l.await(fmt.Sprintf("%s gives %d to %d", part, first, last), func() error {
		for _, r := range reader.PollFetches(nil).Records() { //nolint:staticcheck // without a context it does not wait
			if result := fmt.Sprintf("%s = %s", r.Key, r.Value); strings.HasPrefix(result, part+" ") {
				value, _ := strconv.Atoi(string(r.Value))
				require.True(l.T, value >= first && value <= last && !seen[result], "wrong or repeated: %s", result)
				seen[result] = true
			}
		}
		return unless(len(seen) == lifeKeys*(last-first+1), "it has %d results", len(seen))
	})
}

// begins runs the first release for one round, and gives it the factor 2.
func (l *life) begins(parts string, flags ...string) {
	l.T.Helper()
	l.write(1)
	l.start(parts)
	for part := range strings.SplitSeq(parts, ",") {
		l.gives(part, 1, 1)
	}
	l.scaleTo(2, flags...)
	l.hasTasks(2 * partitions)
}
