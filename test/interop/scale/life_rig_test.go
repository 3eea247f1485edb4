package scale

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/jvm"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A releaseHost is the one JVM of Releases.java.
type releaseHost struct{ jvm.Instance }

func startReleaseHost(t *testing.T) *releaseHost {
	program := jvm.Compile(t, "test/interop/scale/testdata/Releases.java", "test/interop/drivers/java/Streams.java").With(jvm.LogAsInTestdata, "-Xmx768m")
	return &releaseHost{program.Run(t, jvm.Options{Disk: filepath.Join(testbed.LogDir(t), "releases"), Patience: *patience})}
}

// lifeKeys is the number of keys. Each has one record in a round, whose value is the round's number from 1.
const lifeKeys = 40

// A life is an exactly-once application through its releases. Each of its parts gives one result for each record.
type life struct {
	*row
	host      jvm.Instance
	id        string
	client    client
	settings  []string
	running   []string // instances, the oldest first
	results   string   // the topic
	rounds    int
	described testbed.Description // of the newest instance
}

func (h *releaseHost) life(t *testing.T, c client) *life {
	r := newIdleRow(t, nil, testbed.Options{})
	return (&life{row: r, host: h.For(t), client: c}).beside("shop." + r.Topic)
}

// beside returns another application on the same input.
func (l *life) beside(id string) *life {
	other := &life{row: l.row, host: l.host, client: l.client, id: id, described: testbed.NewDescription(l.T)}
	other.newResults()
	l.T.Cleanup(func() { other.stop(len(other.running)) })
	return other
}

func (l *life) newResults() {
	l.results = "results-" + l.Topic + "-" + rand.Text()
	l.CreateTopic(l.results, testbed.Topic{})
}

// start adds an instance with an empty disk.
func (l *life) start(parts string) {
	name := rand.Text()
	args := []string{
		"start", name, "parts=" + parts, "application.id=" + l.id, "bootstrap.servers=" + l.Daemons.Bootstrap(), "topic=" + l.Topic,
		"results=" + l.results, "state.dir=" + filepath.Join(l.dir, name), "group.protocol=" + string(l.client), steady,
		"processing.guarantee=exactly_once_v2", "commit.interval.ms=500", "repartition.purge.interval.ms=1000", "statestore.cache.max.bytes=0",
		"producer.max.in.flight.requests.per.connection=1", l.described.Setting(),
	}
	if l.client == classic {
		args = append(args, "consumer.session.timeout.ms=10000", "consumer.heartbeat.interval.ms=500")
	}
	l.host.Ask(append(args, l.settings...)...)
	l.running = append(l.running, name)
}

// stop stops the oldest instances.
func (l *life) stop(count int) {
	for _, name := range l.running[:count] {
		l.host.Ask("stop", name)
	}
	l.running = l.running[count:]
}

func (l *life) stopAll() {
	l.stop(len(l.running))
	l.Until("the group is empty", l.isEmpty(l.id))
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
	l.await("both releases have tasks", func() error { return unless(l.host.Ask("tasks", l.running[1]) != "0", "the new one has none") })
	l.stop(1)
	l.hasTasks(tasks) // as on Kafka, only a group leader of the new release creates its topics
}

// startChecked starts a release that adds a join, and lets it run.
func (l *life) startChecked(parts string, factor int) {
	l.start(parts)
	l.scaleTo(factor)
}

// resetAt runs Kafka's tool. Later results go to a new topic.
func (l *life) resetAt(bootstrap string) {
	l.stopAll()
	l.Until("the guard member has left Kafka's group", func() error {
		groups, err := l.Admin().ListGroups(l.T.Context())
		state := groups[l.id].State
		return unless(err == nil && (state == "" || state == "Empty"), "it is %s: %v", state, err)
	})
	require.Equal(l.T, "0", l.host.Ask("reset", "-", "--bootstrap-server", bootstrap, "--application-id", l.id, "--input-topics", l.Topic))
	l.newResults()
}

func (l *life) scaleTo(factor int, flags ...string) {
	l.T.Helper()
	topics, err := l.Admin().ListTopics(l.T.Context())
	require.NoError(l.T, err)
	removed := "--assume-removed=" + strings.Join(topics.Names(), ",") // the description is that of the present release
	l.Must(append([]string{"streams", "scale", l.id, "--factor", fmt.Sprint(factor), l.described.Flag(), removed, "--assume-earliest"}, flags...)...)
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
	l.Until(event, func() error {
		for _, name := range l.running {
			require.NotContains(l.T, l.host.Ask("state", name), "ERROR", l.id)
		}
		return check()
	})
	l.note("%s: %s", l.id, event)
}

// hasTasks waits for the number of tasks of the only instance's first sub-topology.
func (l *life) hasTasks(want int) {
	l.T.Helper()
	l.await(fmt.Sprintf("it has %d tasks", want), func() error {
		tasks := l.host.Ask("tasks", l.running[0])
		return unless(tasks == fmt.Sprint(want) && l.host.Ask("state", l.running[0]) == "RUNNING", "it has %s", tasks)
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
