package scale

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The removed source goes on getting records, for other readers.
func (l *life) isExportedWithoutASource() {
	names := l.Topic + "-names"
	l.createNames(1)
	l.begins("count,names")
	l.stopAll()
	l.start("count")
	l.write(1)
	l.gives("count", 1, 2)
	daemon := scaleclient.Client{Daemon: testbed.NewClient(l.T, l.Daemons.Bootstrap())}
	l.await("the source is retired", func() error {
		status, err := daemon.Status(l.T.Context(), l.id)
		return errors.Join(err, unless(err == nil && status.App.Input(names).Retired, "%+v", status.App))
	})
	l.stopAll()
	require.NoError(l.T, l.Producer().ProduceSync(l.T.Context(), &kgo.Record{Topic: names, Key: []byte("unread")}).FirstErr())
	l.Must("streams", "export", l.id, "--to", l.Kafka.Bootstrap())
	require.Len(l.T, l.EndOffsets(names)[names], 1)
	l.settings = []string{"bootstrap.servers=" + l.Kafka.Bootstrap()}
	l.start("count")
	l.write(1)
	l.gives("count", 1, 3)
}

func (l *life) getsAPrefixAfterARepartition() {
	l.begins("count")
	l.deploy("count,regroup")
	l.write(1)
	l.gives("regroup", 1, 1)
	l.scaleTo(2, "--client-id=till")
}

func (l *life) beginsWithOnePartition() {
	l.Topic += "-single"
	l.CreateTopic(l.Topic, testbed.Topic{Partitions: 1})
	l.write(1)
	l.start("count")
	l.gives("count", 1, 1)
	out := l.Must("streams", "scale", l.id, "--factor=2", l.described.Flag(), "--assume-earliest", "--dry-run")
	require.Contains(l.T, out, "--accept-late-records")
	l.scaleTo(2)
	l.hasTasks(2)
}

// alerts reports whether the metric of the alert asks for consent.
func (l *life) alerts() bool {
	series := regexp.MustCompile(`coordinatord_streams_scale_stopped_by_reason\{group="` + regexp.QuoteMeta(l.id) + `".*--accept-late-records.*\} 1\n`)
	return slices.ContainsFunc(l.Daemons.Nodes, func(n *lab.Node) bool {
		_, metrics, err := n.Get(l.T.Context(), "/metrics")
		require.NoError(l.T, err)
		return series.Match(metrics)
	})
}

// With consent beforehand, the release rolls like any other.
func (l *life) rollsToWindows() {
	l.beginsWithOnePartition()
	l.scaleTo(2, "--accept-late-records")
	l.deployWithTasks("count,hourly", 2)
	l.write(1)
	l.gives("hourly", 1, 1)
	l.gives("count", 1, 2)
}

// The release processes nothing without consent, and can be rolled back.
func (l *life) addsWindows() {
	l.beginsWithOnePartition()
	isRefused := func() {
		l.stopAll()
		l.write(1)
		l.start("count,hourly")
		remedy := "streams scale " + l.id + " --factor 2 --accept-late-records"
		l.Until("the release is refused", func() error {
			logged := slices.ContainsFunc(l.Daemons.Nodes, func(n *lab.Node) bool { return strings.Contains(n.Log.String(), remedy) })
			return errors.Join(
				unless(l.client != classic || l.host.Ask("state", l.running[0]) == "ERROR", "it runs"),
				unless(logged, "no log has the remedy"),
				unless(strings.Contains(l.Must("groups", "describe", l.id), remedy), "groups describe lacks the remedy"),
				unless(l.alerts(), "there is no alert"))
		})
	}
	isRefused()
	l.stopAll()
	l.start("count")
	l.gives("count", 1, 2)
	l.await("the alert has ended", func() error { return unless(!l.alerts(), "it has not") })
	isRefused()
	l.scaleTo(2, "--accept-late-records")
	if l.client == classic {
		l.stopAll()
		l.start("count,hourly")
	}
	l.gives("hourly", 1, 1)
	l.gives("count", 1, 3)
}
