package scale

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A scaled application lives on as it would on Kafka.
func TestLife(t *testing.T) {
	host := startReleaseHost(t)
	rows := map[string]func(*testing.T, client){}
	for name, story := range map[string]func(*life){
		"repartition":     (*life).addsARepartition,
		"foreign-key":     (*life).addsAForeignKeyJoin,
		"source":          (*life).addsASource,
		"reset":           (*life).isReset,
		"grown-stateless": (*life).followsAGrowth,
		"grown-stateful":  (*life).isResetAfterAGrowth,
		"neighbour":       (*life).hasANeighbour,
		"grown-quiet":     (*life).followsAGrowthWithQuietTasks,
		"grown-beside":    (*life).followsAGrowthBesideANeighbour,
		"grown-slow":      (*life).followsAGrowthBesideASlowTask,
		"grown-latest":    (*life).followsAGrowthWithLatest,
		"removed-source":  (*life).isExportedWithoutASource,
		"later-prefix":    (*life).getsAPrefixAfterARepartition,
		"rolled-windows":  (*life).rollsToWindows,
		"grown-expired":   (*life).followsAGrowthAfterRetention,
		"optimized":       (*life).addsATableWithoutAChangelog,
		"reset-at-kafka":  (*life).isResetAtKafka,
	} {
		rows[name] = func(t *testing.T, c client) { story(host.life(t, c)) }
	}
	table(t, rows)
}

const regroupFlag = "--repartition=regroup=resize"

func (l *life) addsARepartition() {
	l.begins("count")
	l.deploy("count,regroup")
	l.write(3)
	l.gives("regroup", 1, 3)
	l.await("the repartition topic is purged", func() error {
		l.write(1) // a purge follows a commit
		l.gives("regroup", 1, l.rounds-1)
		topic := l.id + "-regroup-repartition"
		starts, err := l.Admin().ListStartOffsets(l.T.Context(), topic)
		for _, start := range starts[topic] {
			err = errors.Join(err, unless(start.Offset > 0, "partition %d is not", start.Partition))
		}
		return err
	})
	l.scaleTo(4, regroupFlag)
	l.hasTasks(4 * partitions)
	l.write(1)
	l.gives("regroup", 1, l.rounds-1)
	l.stopAll()
	l.start("count,renamed")
	l.write(2)
	l.gives("renamed", 1, 2)
	l.gives("count", 1, l.rounds)
}

func (l *life) addsAForeignKeyJoin() {
	l.begins("count")
	l.createNames(partitions + 1)
	l.stopAll()
	l.startChecked("count,foreign", 2)
	l.write(1)
	l.gives("foreign", 2, 2)
	l.scaleTo(4) // which divides topics that have a partition for each task
	l.write(1)
	l.gives("foreign", 2, 3)
	l.gives("count", 1, 3)
}

// Once a later release has dropped the source again, and its topic is deleted, it is no obstacle to the way back.
func (l *life) addsASource() {
	l.begins("count")
	l.createNames(1)
	l.deploy("count,names")
	l.gives("names", 1, 1)
	l.stopAll()
	l.start("count")
	_, err := l.Admin().DeleteTopic(l.T.Context(), l.Topic+"-names")
	require.NoError(l.T, err)
	l.write(1)
	l.gives("count", 1, 2)
	daemon := scaleclient.Client{Daemon: testbed.NewClient(l.T, l.Daemons.Bootstrap())}
	l.await("the source has left the record", func() error {
		status, err := daemon.Status(l.T.Context(), l.id)
		return errors.Join(err, unless(status.App.Input(l.Topic+"-names") == nil, "%+v", status.App))
	})
	l.stopAll()
	l.Must("streams", "export", l.id, "--to", l.Kafka.Bootstrap())
}

func (l *life) isReset() {
	l.begins("count,regroup", regroupFlag)
	l.write(2)
	l.gives("regroup", 1, 3)
	l.resetAt(l.Daemons.Bootstrap())
	l.start("count,regroup")
	l.gives("regroup", 1, 3)
	l.hasTasks(2 * partitions)
	l.scaleTo(4, regroupFlag)
	l.write(1)
	l.gives("regroup", 1, 4)
	l.gives("count", 1, 4)
}

// The input grows within a backlog, where the tasks of a partition have different offsets. Afterwards it can be joined like any other.
func (l *life) followsAGrowth() {
	l.begins("copy")
	l.host.Ask("delay", l.running[0], "50")
	l.write(50)
	l.await("it has committed a part of the backlog", func() error {
		return unless(len(l.readAll(l.EndOffsets(l.results))) > 2*lifeKeys, "it has not")
	})
	l.grow()
	l.host.Ask("delay", l.running[0], "0")
	l.write(2)
	l.gives("copy", 1, l.rounds)
	l.hasTasks(2 * (partitions + 1))
	require.True(l.T, slices.ContainsFunc(l.Daemons.Nodes, func(n *lab.Node) bool { return strings.Contains(n.Log.String(), `"levelling": true`) }))
	l.scaleTo(4)
	l.createNames(partitions + 1)
	l.stopAll()
	l.settings = []string{"max.task.idle.ms=1000"}
	l.startChecked("copy,join", 4)
	l.hasTasks(4 * (partitions + 1))
	l.write(1)
	l.gives("join", l.rounds, l.rounds)
	l.gives("copy", 1, l.rounds)
}

func (l *life) isResetAfterAGrowth() {
	l.begins("regroup", regroupFlag)
	l.grow()
	l.write(1)
	l.await("groups describe names the ways out", func() error {
		out := l.Must("groups", "describe", l.id)
		return unless(strings.Contains(out, "streams undo "+l.id) && strings.Contains(out, "application-reset.sh"), "%s", out)
	})
	l.resetAt(l.Daemons.Bootstrap())
	l.start("regroup")
	l.gives("regroup", 1, 2)
	l.hasTasks(2 * (partitions + 1))
}

func (l *life) hasANeighbour() {
	l.settings = []string{"client.id=" + l.id}
	l.begins("count", "--client-id="+l.id, "--client-id=till")
	audit := l.beside(l.id + "-audit")
	audit.start("count")
	audit.gives("count", 1, 1)
	audit.hasTasks(partitions)

	out, err := l.Try("streams", "scale", l.id, "--factor=2", "--remove-client-id="+l.id)
	require.Error(l.T, err, out)
	require.Contains(l.T, out, "outside the scope")
	l.scaleTo(2, "--remove-client-id=till")
	till := l.beside("till." + l.Topic)
	till.settings = []string{"client.id=till." + l.Topic}
	till.start("copy")
	l.write(1)
	till.gives("copy", 1, 2)
	l.gives("count", 1, 2)
}

func TestAWitnessStopsNoPlainGroup(t *testing.T) {
	t.Parallel()
	first := testbed.Start(t, testbed.Options{})
	group := "billing." + first.Topic
	first.CreateTopic(group+"-coordinatord-x2", testbed.Topic{})
	ctx, cancel := context.WithTimeout(t.Context(), *patience)
	defer cancel()
	require.NoError(t, first.Producer().ProduceSync(ctx, &kgo.Record{Topic: first.Topic}).FirstErr())
	later := testbed.Start(t, testbed.Options{})
	consumer := testbed.NewClient(t, later.Daemons.Bootstrap(), kgo.ConsumerGroup(group), kgo.ConsumeTopics(first.Topic))
	require.Len(t, consumer.PollFetches(ctx).Records(), 1)
}
