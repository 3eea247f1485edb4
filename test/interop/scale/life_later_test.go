package scale

import (
	"errors"

	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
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
	l.scaleTo(2)
	l.hasTasks(2)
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
