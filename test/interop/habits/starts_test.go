package habits

import (
	"strconv"
	"sync"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// startHabits choose by themselves where a partition begins. None may lose a record for it.
var startHabits = []row{
	{name: "seeks to the end once in each process", app: seeksToEndOnceEach, play: enableUnderBacklog, enablesLate: true, fromLatest: true, reason: noteSkipped},
	{
		name: "seeks to the end after its first poll", short: true, app: seeksAfterFirstPoll, play: enableUnderBacklog, enablesLate: true,
		reason: noteSkipped, repeatsWith: noteSkipped,
	},
	{
		name: "seeks to the end after its first poll, in a cluster", app: seeksAfterFirstPoll, play: enableUnderBacklog, enablesLate: true,
		reason: noteSkipped, repeatsWith: noteSkipped, bed: func(*testing.T) testbed.Options { return testbed.Options{Daemons: 3} },
	},
	{name: "seeks to the end at each assignment", app: franz(kgo.ClientID("bystander")), play: besideLiveFeed},
	{name: "stores offsets behind its commits, cooperative", app: librdkafka("cooperative-sink"), play: sinkScalesOut, enable: noMerge, reason: noteNotResuming},
	{name: "stores offsets behind its commits, consumer protocol", app: librdkafka("sink-848"), play: sinkScalesOut, enable: noMerge, reason: noteNotResuming},
	{name: "ignores its commits and exits before a park", app: library{ignoresCommits: true}.run, play: parkAfterExit, fromLatest: true},
}

const logEnd = -1

// seeksToEndOnceEach skips the backlog of each partition that the process has not had. Only its first owner can go on with it.
func seeksToEndOnceEach(m *instance) error {
	var had sync.Map
	return m.consume(m.slowly(m.processAndCommit), m.startAt(func(number int32, committed int64) int64 {
		if _, known := had.LoadOrStore(number, true); known {
			return committed
		}
		return logEnd
	}))
}

// seeksAfterFirstPoll skips the backlog of a partition that is new to the service, once it has had some of its records. It has known the
// real partition for long.
func seeksAfterFirstPoll(m *instance) error {
	handle := m.slowly(m.processAndCommit)
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		err := handle(client, records)
		for _, r := range records {
			if _, known := m.store.LoadOrStore(r.Partition, true); !known && r.Partition > 0 {
				client.SetOffsets(map[string]map[int32]kgo.EpochOffset{m.Topic: {r.Partition: {Epoch: -1, Offset: logEnd}}})
			}
		}
		return err
	})
}

// besideLiveFeed adds a group that wants no backlog at any assignment. It skips on Kafka too, and keeps its lanes with a warning.
func besideLiveFeed(g *group) {
	g.begin()
	live := g.newGroup("live", func(m *instance) error {
		return m.consume(m.slowly(m.processAndCommit), m.startAt(func(int32, int64) int64 { return logEnd }))
	})
	live.enableLanes()
	live.resize(1)
	live.awaitWork("")
	g.write(2000)
	live.resize(4)
	live.awaitWork("")
	g.advance(3)
	live.awaitWork("")
	if g.onLanes {
		require.Regexp(g.T, noteNotResuming, live.notes(g.T))
	}
}

// sinkScalesOut adds members while the sink has stored offsets, and a buffer that it cannot write. Kafka revokes nothing for them.
func sinkScalesOut(g *group) {
	g.begin()
	g.beginOutage()
	g.pass(2)
	g.resize(4)
	g.awaitMembers()
	if g.onLanes {
		g.await("lanes or a finding", func(a *lab.Attempt) {
			require.True(a, g.status(a).Split > 0 || matches(g.row.reason, g.notes(a)))
		})
	}
	g.endOutage()
	g.scaleOut(4)
}

// parkAfterExit parks a key when the member that has shown the habit is gone.
func parkAfterExit(g *group) {
	g.begin()
	g.stopFeed()
	g.catchUp()
	if !g.onLanes {
		return
	}
	out, err := g.Cmd("lanes", "check", g.name).CombinedOutput()
	require.NoError(g.T, err)
	require.Contains(g.T, string(out), "OffsetFetch")
	g.resize(0)
	g.awaitMembers()
	g.restartDaemon(func(*lab.Node) error { return nil })
	bad := g.Produce(g.Direct, []*kgo.Record{{Topic: g.Topic, Key: []byte("bad")}})[0]
	out, err = g.Cmd("keys", "park", "--group", g.name, "--topic", g.Topic, "--partition", "0", "--offset", strconv.FormatInt(bad.Offset, 10)).CombinedOutput()
	require.Error(g.T, err, "%s", out)
	require.Contains(g.T, string(out), "has never sent OffsetFetch")
}
