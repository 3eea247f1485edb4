package habits

import (
	"sync"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// startHabits choose by themselves where a partition begins. None may lose a record for it.
var startHabits = []row{
	{name: "seeks to the end once in each process", app: seeksToEndOnceEach, play: enableUnderBacklog, enablesLate: true, fromLatest: true, reason: noteSkipped},
	{
		name: "seeks to the end after its first poll", short: true, app: seeksAfterFirstPoll, play: endsLanesBySkip, enablesLate: true,
		reason: noteSkipped, repeatsWith: noteSkipped,
	},
	{
		name: "seeks to the end after its first poll, in a cluster", app: seeksAfterFirstPoll, play: endsLanesBySkip, enablesLate: true,
		reason: noteSkipped, repeatsWith: noteSkipped, bed: func(*testing.T) testbed.Options { return testbed.Options{Daemons: 3} },
	},
	{name: "seeks to the end at each assignment", app: franz(kgo.ClientID("bystander")), play: besideLiveFeed},
	{name: "stores offsets behind its commits, cooperative", app: librdkafka("cooperative-sink"), play: sinkScalesOut, enable: noMerge, reason: noteNotResuming},
	{name: "stores offsets behind its commits, consumer protocol", app: librdkafka("sink-848"), play: sinkScalesOut, enable: noMerge, reason: noteNotResuming},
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

// seeksAfterFirstPoll skips a long backlog of a partition that it is newly assigned, once it has had some of its records. It has held the real
// partition for long. Its responses are small, since no daemon can keep a client from discarding what it has prefetched.
func seeksAfterFirstPoll(m *instance) error {
	const longBacklog = 500
	var polled sync.Map
	handle := m.slowly(m.processAndCommit)
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		if err := handle(client, records); err != nil {
			return err
		}
		for _, r := range records {
			if _, known := polled.LoadOrStore(r.Partition, true); known || r.Partition == 0 {
				continue
			}
			ends, err := m.admin.ListEndOffsets(m.ctx, m.Topic)
			if err != nil {
				return err
			}
			if end := ends[m.Topic][0].Offset; end-r.Offset > longBacklog {
				client.SetOffsets(map[string]map[int32]kgo.EpochOffset{m.Topic: {r.Partition: {Epoch: -1, Offset: end}}})
			}
		}
		return nil
	}, kgo.FetchMaxPartitionBytes(1), m.onRevoked(func(_ *kgo.Client, numbers []int32) {
		for _, number := range numbers {
			polled.Delete(number)
		}
	}))
}

// endsLanesBySkip also requires that the group is told why it is whole.
func endsLanesBySkip(g *group) {
	enableUnderBacklog(g)
	if g.onLanes {
		assert.Regexp(g.T, noteSkipped, g.notes(g.T))
	}
}

// besideLiveFeed adds a group that wants no backlog at any assignment. It fails the challenge, and its neighbour does not suffer from that.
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
	live.awaitWork(noteNotResuming)
	g.advance(3)
	live.awaitWork(noteNotResuming)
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
	g.awaitLanesOrReason()
	g.endOutage()
	g.scaleOut(4)
}

// thereAndBack goes from one member to two and back. After a merge, a sink would resume at its offset from before the split.
func thereAndBack(g *group) {
	g.begin()
	g.scaleOut(2)
	g.scaleIn()
}

// flushedAtSplit adds a member while the sink's stored offset equals its commit, and another while it has a buffer that it cannot write.
func flushedAtSplit(g *group) {
	g.begin()
	g.stopFeed()
	g.catchUp()
	g.await("the last record is committed", func(a *lab.Attempt) {
		offsets, err := g.admin.FetchOffsets(g.T.Context(), g.name)
		require.NoError(a, err)
		require.Equal(a, g.fed.Load(), offsets[g.Topic][0].At)
	})
	g.resize(2)
	g.awaitMembers()
	g.awaitLanesOrReason()
	g.beginOutage()
	g.startFeed()
	g.pass(3)
	g.resize(3)
	g.awaitMembers()
	g.pass(4)
	g.endOutage()
	g.advance(2)
}

func (g *group) awaitLanesOrReason() {
	if g.onLanes {
		g.await("lanes or a finding", func(a *lab.Attempt) {
			require.True(a, g.status(a).Split > 0 || matches(g.row.reason, g.notes(a)))
		})
	}
}

// neighbourFirst has another group read the partition with the same client id and host, from before the first split.
func neighbourFirst(g *group) {
	g.begin()
	audit := g.addGroup("audit", g.app)
	audit.scaleOut(1)
	g.scaleOut(4)
	audit.awaitWork("")
}
