package habits

import (
	"os"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The plays of this file add to cycle the events that bring a habit out.

// largeBacklog takes Kafka a few responses. The times of the two sides are compared.
func largeBacklog(g *group) {
	g.begin()
	g.scaleOut(4)
	g.stopFeed()
	begun := time.Now()
	g.write(40_000)
	g.catchUp()
	g.outcome.drain = time.Since(begun)
	g.T.Log("the backlog took", g.outcome.drain.Round(time.Second))
	g.startFeed()
	g.scaleIn()
}

// singleJoins leaves the members with different numbers of lanes. Each further lane would cost its member another batch.
func singleJoins(g *group) {
	const lanesBySlots = 8
	g.begin()
	for size := 2; size <= 4; size++ {
		g.resize(size)
		g.awaitMembers()
		g.pass(1)
	}
	g.awaitWork("")
	g.pass(15)
	require.LessOrEqual(g.T, g.status(g.T).Lanes, lanesBySlots, "the lanes were divided again")
}

func retentionWhileStopped(g *group) {
	cycle(g)
	g.stopFeed()
	g.catchUp()
	g.resize(0)
	stopped := g.fed.Load()
	g.write(1000)
	g.DeleteRecords(stopped + 500)
	g.forget(func(id recordID) bool { return id.offset >= stopped && id.offset < stopped+500 })
	g.resize(1)
}

func quietTopic(g *group) {
	g.busy = append(g.busy, g.Topic+"-busy")
	g.CreateTopic(g.Topic+"-busy", testbed.Topic{})
	g.CreateTopic(g.Topic+"-quiet", testbed.Topic{})
	g.Produce(g.Direct, []*kgo.Record{{Topic: g.Topic + "-quiet", Key: []byte("old")}})
	g.begin()
	g.scaleOut(6)
	g.scaleIn()
}

// joinsInFirstPoll adds members while the first is in its first poll, which an outage prolongs. No second poll may come before the split.
func joinsInFirstPoll(g *group) {
	const maxPollRecords = 500
	g.write(3 * maxPollRecords)
	g.startFeed()
	g.beginOutage()
	g.resize(1)
	g.awaitWork("")
	g.resize(3)
	g.awaitMembers()
	g.pass(5)
	g.endOutage()
	g.scaleOut(3)
	if g.onLanes {
		whole := slices.DeleteFunc(slices.Clone(g.history()), func(c call) bool { return c.number != 0 })
		require.LessOrEqual(g.T, len(whole), maxPollRecords, "records of the whole partition")
	}
	g.scaleIn()
}

// pauseAcrossSplit leaves partition 0 paused in the first member. If it stays so after the merge, a note must tell the operator, who
// restarts that member.
func pauseAcrossSplit(g *group) {
	g.begin()
	g.beginOutage()
	g.pass(1)
	g.resize(4)
	g.awaitMembers()
	g.pass(5)
	g.endOutage()
	g.scaleOut(4)
	g.resize(1)
	g.stopFeed()
	g.awaitMerge()
	g.write(keys)
	caughtUp := g.caughtUp()
	g.await("records or a note", func(a *lab.Attempt) {
		if !matches(noteUnfetched, g.notes(a)) {
			caughtUp(a)
		}
	})
	g.resize(0)
	g.resize(1)
}

func readiness(g *group) {
	g.begin()
	g.scaleOut(4)
	g.stopFeed()
	g.await("all members are ready", func(a *lab.Attempt) {
		for _, m := range g.members {
			require.GreaterOrEqual(a, m.readyAt.Load(), g.fed.Load(), "instance %d", m.id)
		}
	})
	g.startFeed()
	g.scaleIn()
}

func enableUnderBacklog(g *group) {
	g.begin()
	g.scaleOut(4)
	g.write(1000)
	g.enableLanes()
	g.scaleOut(4)
	g.scaleIn()
}

// oneByOne adds members singly under a backlog, so that lanes are split and moved several times.
func oneByOne(g *group) {
	g.begin()
	for size := 2; size <= 4; size++ {
		g.write(500)
		g.resize(size)
		g.awaitWork(g.row.reason)
	}
	g.scaleOut(6)
	g.scaleIn()
}

// restartAfterMerge lets the last member commit, and restarts it before it has had a record of the merged partition.
func restartAfterMerge(g *group) {
	g.begin()
	g.scaleOut(4)
	g.stopFeed()
	g.catchUp()
	g.resize(1)
	g.awaitMerge()
	lab.Pause(g.T.Context(), 5*heartbeat)
	g.resize(0)
	g.resize(1)
	g.write(keys)
}

// twoCycles gives the first member numbers that it has had before.
func twoCycles(g *group) {
	cycle(g)
	g.scaleOut(4)
	g.scaleIn()
}

// replaysOnce allows the repeats of a first merge, from which the daemon must learn.
func replaysOnce(g *group) {
	cycle(g)
	g.advance(5)
	var first, second outcome
	g.judge(&first)
	g.scaleOut(4)
	g.scaleIn()
	g.advance(5)
	g.judge(&second)
	require.Equal(g.T, first.repeated, second.repeated, "the second cycle has repeated records too; notes: %s", g.notes(g.T))
}

// rewindByAdmin stops the group with one member behind. After the rewind all records must come again.
func rewindByAdmin(g *group) {
	g.begin()
	g.scaleOut(4)
	g.beginOutage()
	g.pass(2)
	g.resize(0)
	g.endOutage()
	g.awaitMembers()
	require.NoError(g.T, kafkajs("rewind")(&instance{group: g, ctx: g.T.Context()}))
	g.calls = nil
	clear(g.reached)
	g.resize(1)
}

func restoreBackup(g *group) {
	g.restartDaemon((*lab.Node).Restore)
	g.commitsLostAt = time.Now().UnixMicro()
}

func emptyDataDirectory(g *group) {
	g.restartDaemon(func(n *lab.Node) error { return os.RemoveAll(n.Dir) })
	g.commitsLostAt = time.Now().UnixMicro()
	g.enableLanes(g.row.enable...)
}

// otherSizeAfter has the daemon forget its lanes, and then needs others. Partition 0 is far ahead, so a number that moved to partition 1
// would skip records.
func otherSizeAfter(loseData func(*group)) func(*group) {
	return func(g *group) {
		var lead []*kgo.Record
		for range 1000 {
			lead = append(lead, &kgo.Record{Topic: g.Topic, Key: []byte("k0")})
		}
		g.expect(g.Produce(g.Direct, lead))
		g.begin()
		g.resize(0)
		g.restartDaemon((*lab.Node).Backup)
		g.scaleOut(8)
		g.resize(0)
		loseData(g)
		g.scaleOut(4)
		g.scaleIn()
	}
}

// hungRevocation requires that all keys go on while the first member hangs.
func hungRevocation(g *group) {
	g.begin()
	g.beginOutage()
	g.resize(4)
	if g.onLanes {
		g.awaitBlocked()
	}
	g.advance(2)
	g.stop(g.members[0])
	g.scaleOut(4)
	g.scaleIn()
}

func (g *group) awaitBlocked() {
	g.await("the first member hangs", func(a *lab.Attempt) { require.True(a, g.members[0].blocked.Load()) })
}

// keyRetries has a key fail while the group grows and while it shrinks. In between all members must work.
func keyRetries(g *group) {
	g.beginOutage()
	g.begin()
	g.scaleOut(4)
	g.endOutage()
	g.awaitWork("")
	g.beginOutage()
	g.advance(2)
	g.scaleIn()
}

// withControlGroup adds the second group by which the Iceberg sink can be recognised.
func withControlGroup(g *group) {
	topic := g.Topic + "-events"
	g.CreateTopic(topic, testbed.Topic{})
	control := g.newGroup("", franz(kgo.ConsumeTopics(topic)))
	control.name = g.name + "-coord"
	control.resize(1)
	control.awaitMembers()
	cycle(g)
}

func sixMembers(g *group) {
	g.begin()
	g.scaleOut(6)
	g.scaleIn()
}

// plainNeighbour starts a group without lanes during the split. Each of its members must get a partition.
func plainNeighbour(g *group) {
	g.begin()
	g.scaleOut(4)
	g.addGroup("audit", g.app).scaleOut(int(g.row.partitions))
	g.scaleIn()
}

// addNeighbour starts another group with lanes on the same topic.
func (s *side) addNeighbour(name string, options ...kgo.Opt) *group {
	g := s.addGroup(name, franz(options...))
	g.enableLanes()
	g.resize(2)
	return g
}

// growthDuringLongPoll grows the topic into the lane numbers while one member cannot give its lanes back.
func growthDuringLongPoll(g *group) {
	g.begin()
	neighbour := g.addNeighbour("neighbour", kgo.ClientID("neighbour"))
	g.scaleOut(4)
	neighbour.awaitWork("")
	g.beginOutage()
	g.awaitBlocked()
	grown, err := g.Admin().UpdatePartitions(g.T.Context(), 104, g.Topic)
	require.NoError(g.T, err)
	require.NoError(g.T, grown.Error())
	neighbour.advance(10)
	g.endOutage()
	g.scaleIn()
}

// stuckMerge hangs a member in the revocation of a merge. A neighbour with its client id must keep up with one that has another.
func stuckMerge(g *group) { stuckMergeOf(g, 4) }

// stuckMergeOfHalves merges the very lanes that the neighbours read.
func stuckMergeOfHalves(g *group) { stuckMergeOf(g, 2) }

func stuckMergeOf(g *group, lanes int) {
	g.begin()
	same, other := g.addNeighbour("same"), g.addNeighbour("other", kgo.ClientID("other"))
	g.scaleOut(lanes)
	g.scaleOut(2)
	same.awaitWork("")
	other.awaitWork("")
	g.beginOutage()
	g.resize(1)
	if g.onLanes {
		g.awaitBlocked()
	}
	for range 3 {
		caughtUp := same.caughtUp()
		other.advance(3)
		require.NoError(g.T, lab.Try(caughtUp), "the merge of one group holds another back")
	}
	g.endOutage()
	g.scaleIn()
}
