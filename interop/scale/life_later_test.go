package scale

import (
	"errors"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
	"github.com/coordinatord/coordinatord/interop/testbed"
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
	l.must("streams", "export", l.id, "--to", l.Kafka.Bootstrap())
	require.Len(l.T, l.endOffsets(names)[names], 1)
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
