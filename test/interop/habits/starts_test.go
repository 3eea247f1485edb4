package habits

import (
	"strconv"
	"sync"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// startHabits choose by themselves where a partition begins. None may lose a record for it.
var startHabits = []row{
	{name: "seeks to the end once in each process", app: seeksToEndOnceEach, play: enableUnderBacklog, enablesLate: true, fromLatest: true, reason: noteSkipped},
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
