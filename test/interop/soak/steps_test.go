package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A step is an action of a group's operator, or a crash.
type step struct {
	name     string
	weight   int
	possible bool
	take     func()
}

func (g *group) nextStep() step {
	mayHaveLanes := g.side == daemon && !g.readsView && !g.staysOnKafka()
	mayRepeat := !g.exactlyOnce()
	mayGoBack := g.side == daemon && !g.readsView && (g.parked == "" || mayRepeat)
	mayLoseOffsets := mayRepeat && !g.latest
	var deck []step
	for _, s := range []step{
		{"scale", 5, true, func() { g.resize(1 + g.random.IntN(g.maxPods())) }},
		{"deploy", 2, true, func() { g.roll(len(g.pods.Running)) }},
		{"crash", 2, true, g.crash},
		{"add a topic", 1, mayLoseOffsets && len(g.topics) == 1, g.addTopic},
		{"move in", 10, g.side == kafka, g.moveIn},
		{"roll back", 2, mayGoBack, g.rollBack},
		{"enable lanes", 6, mayHaveLanes && !g.lanes, g.enableLanes},
		{"disable lanes", 1, mayHaveLanes && g.lanes && g.parked == "", g.disableLanes},
		{"disable lanes by force", 1, mayHaveLanes && g.lanes && mayRepeat, g.forceLanesOff},
		{"limit the rate", 2, mayHaveLanes && g.lanes, g.limitRate},
		{"park", 3, mayHaveLanes && g.parked == "" && g.order == byKey, g.park},
		{"retry", 3, g.parked != "", g.retry},
		{"retry by policy", 3, g.parked != "", g.retryByPolicy},
		{"skip", 3, g.parked != "", g.skip},
		{"scale to zero", 1, true, g.whileStopped(func() { time.Sleep(seconds(g.random, 1, 30)) })},
		{"reset", 2, mayRepeat && !g.readsView, g.whileStopped(g.replay)},
		{"pause", 3, g.side == daemon && !g.staysOnKafka(), g.pause},
		{"delete", 1, mayLoseOffsets && g.parked == "", g.whileStopped(g.deleteGroup)},
		{"change the order", 3, mayHaveLanes && g.lanes && g.parked == "" && mayRepeat, g.drawOrder}, // an output has no time of handling
		{"export", 1, mayHaveLanes && g.parked == "", g.export},
		{"import", 3, g.side == kafka && !g.staysOnKafka(), g.whileStopped(g.importOffsets)},
	} {
		if s.possible {
			deck = append(deck, slices.Repeat([]step{s}, s.weight)...)
		}
	}
	return deck[g.random.IntN(len(deck))]
}

// begin starts the group, and moves it to the daemon, so that the first fault meets guarded groups and lanes.
func (g *group) begin() {
	if g.readsView {
		g.command("views", "create", view, "--of", g.topic, "--factor", "2")
	}
	if g.latest {
		var offsets kadm.Offsets
		for p := range initialPartitions[g.topic] {
			offsets.AddOffset(g.topic, p, 0, -1)
		}
		g.commit(offsets)
	}
	g.pods.Start(g.side)
	g.awaitWork(1)
	if g.side == kafka {
		g.moveIn()
	}
	g.awaitHome()
	if g.random.IntN(2) == 0 && !g.readsView && !g.staysOnKafka() {
		g.enableLanes()
	}
}

func (g *group) play(ctx context.Context) {
	for await.Sleep(ctx, seconds(g.random, 2, 20)) {
		s := g.nextStep()
		g.steps++
		g.Step("step %d: %s", g.steps, s.name)
		s.take()
		g.retryLeftPark()
		g.awaitWork(1)
	}
}

// settle requires that all members get work, and that lanes merge once they are not needed.
func (g *group) settle() {
	if g.parked != "" {
		g.retry()
	}
	if !g.lanes || g.side == kafka || *control {
		g.awaitWork(min(len(g.pods.Running), int(initialPartitions[g.topic])))
		return
	}
	if g.order == byInvoice { // It has too few values for all members.
		g.changeOrder(byKey)
	}
	g.awaitWork(len(g.pods.Running))
	g.resize(1)
	g.awaitMerge()
}

func (g *group) awaitMerge() {
	if !*control {
		g.awaitAfterReplay("the lanes have merged", func(a *lab.Attempt) { require.Zero(a, g.describe(a).Lanes.Split) })
	}
}

// awaitCatchUp waits until the members have repeated the records of a forced merge. Until then an export needs --force.
func (g *group) awaitCatchUp() {
	if *control {
		return
	}
	var repeats int64
	g.await("the repeats are counted", func(a *lab.Attempt) { repeats = g.spread(a) })
	behind := backlog{since: testbed.Now(), takes: time.Duration(repeats) * g.handlerTime()}
	g.awaitBehind(behind, "no key is ahead", func(a *lab.Attempt) { require.Zero(a, g.spread(a)) })
}

// drain waits for the last records of the stopped feed.
func (g *group) drain() {
	g.awaitAfterReplay("all records are handled", func(a *lab.Attempt) {
		missing := g.history.missing(g.run.input, g.topics)
		require.Empty(a, missing[:min(len(missing), examples)], "%d records are missing", len(missing))
	})
	if g.side == daemon && !g.staysOnKafka() && !*control {
		g.awaitAfterReplay("the lag has ended", func(a *lab.Attempt) {
			lag := g.describe(a).Lag
			require.NotNil(a, lag)
			require.Zero(a, *lag)
		})
	}
}

// roll replaces the n oldest pods. A static one stops before its successor starts, as in a StatefulSet.
func (g *group) roll(n int) {
	size := len(g.pods.Running)
	for range n {
		if g.static {
			g.stop(g.pods.Running[0])
		}
		g.pods.Start(g.side)
		time.Sleep(seconds(g.random, 2, 6))
		g.resize(size)
		g.awaitWork(1)
	}
}

func (g *group) crash() {
	g.pods.Kill(g.pods.Running[g.random.IntN(len(g.pods.Running))])
	time.Sleep(seconds(g.random, 0, 5))
	g.pods.Start(g.side)
}

func (g *group) addTopic() {
	g.topics = append(g.topics, addedTopic)
	g.roll(len(g.pods.Running))
}

func (g *group) moveIn() {
	g.side = daemon
	g.roll(len(g.pods.Running))
	g.awaitHome()
}

// rollBack keeps the pods on the daemon until the home is Kafka, as the guide says.
func (g *group) rollBack() {
	if g.exactlyOnce() {
		g.run.guardLoss.Lock()
		defer g.run.guardLoss.Unlock()
	}
	began := testbed.Now()
	g.history.atHome.end()
	g.side = kafka
	g.pods.Start(g.side)
	if g.parked != "" {
		g.leaveParked()
		return
	}
	g.awaitHome()
	g.excuseOverlap(began)
	g.awaitWork(1)
	g.stop(g.pods.Running[0])
	g.roll(len(g.pods.Running) - 1)
}

// excuseOverlap allows repeats if a rollback has met an outage. A group goes on without its guard member, so both sides may have consumed.
func (g *group) excuseOverlap(began int64) {
	if g.run.outages.touches(began-aftermath.Microseconds(), testbed.Now()) && !*control {
		g.history.rewinds.beginAt(began)
		g.history.rewinds.end()
	}
}

// leaveParked ends a rollback that a parked key holds up while the group has members on the daemon. All records since the park repeat.
func (g *group) leaveParked() {
	g.leftParked = g.parked
	g.endPark()
	g.history.rewinds.begin()
	defer g.history.rewinds.end()
	time.Sleep(seconds(g.random, 5, 15))
	g.resize(1)
	g.awaitWork(1)
}

func (g *group) enableLanes() {
	g.lanes = true
	g.command(g.enableCommand()...)
	g.resize(max(len(g.pods.Running), min(3, g.maxPods())))
}

func (g *group) disableLanes() {
	g.lanes = false
	g.command("lanes", "disable", g.name)
}

func (g *group) forceLanesOff() {
	g.lanes = false
	g.endPark()
	g.history.rewinds.begin()
	defer g.history.rewinds.end()
	g.command("lanes", "disable", g.name, "--force")
}

func (g *group) keysCommand(verb string, flags ...string) []string {
	return append([]string{"keys", verb, "--group", g.name, "--topic", g.topic, "--partition", "0"}, flags...)
}

func (g *group) park() {
	g.lanes = true
	g.parked = partition{topic: g.topic}.key(g.random.IntN(keys))
	if *control {
		return
	}
	g.command(g.enableCommand()...)
	g.await("the key is parked", func(a *lab.Attempt) {
		parked := g.describe(a).Parked
		if len(parked) == 0 {
			g.try(a, g.keysCommand("park", "--key", g.parked)...)
		}
		require.Len(a, parked, 1)
		require.False(a, parked[0].Revoking)
	})
	g.history.parksOf(g.parked).begin()
}

// endPark allows the delivery of the parked key, if there is one.
func (g *group) endPark() {
	g.history.parksOf(g.parked).end()
	g.parked = ""
}

// release ends the park by a command. One that has failed in a fault may have had its effect.
func (g *group) release(args []string) {
	g.endPark()
	if *control {
		return
	}
	g.await("the park has ended", func(a *lab.Attempt) {
		if len(g.describe(a).Parked) > 0 {
			g.try(a, args...)
		}
	})
}

func (g *group) retry() { g.release(g.keysCommand("retry", "--key", g.parked)) }

// retryLeftPark ends a park that has outlasted a rollback, because the group was empty before its first member reached Kafka.
func (g *group) retryLeftPark() {
	if g.leftParked == "" || g.side == kafka {
		return
	}
	g.history.rewinds.begin()
	defer g.history.rewinds.end()
	g.release(g.keysCommand("retry", "--key", g.leftParked))
	g.leftParked = ""
}

func (g *group) skip() {
	first := record{key: g.parked}
	if !*control {
		g.await("a record waits", func(a *lab.Attempt) {
			parked := g.describe(a).Parked
			require.Len(a, parked, 1)
			first.offset = parked[0].Offset
			require.Contains(a, g.run.input.logsOf(g.topic)[partitionOf(first.key)], first)
		})
		g.history.skip(first)
	}
	g.release(g.keysCommand("skip", "--offset", fmt.Sprint(first.offset)))
}

// whileStopped returns a step that stops all pods, calls change, and starts them again.
func (g *group) whileStopped(change func()) func() {
	return func() {
		size := len(g.pods.Running)
		g.history.running.end()
		g.resize(0)
		change()
		g.resize(size)
		g.awaitWork(1)
		if g.side == daemon { // Until a client comes to it, the daemon describes its empty copy.
			g.awaitHome()
		}
	}
}

// commit sets offsets as Kafka's tools do. It succeeds once the group is empty.
func (g *group) commit(offsets kadm.Offsets) {
	g.await("the offsets are set", func(a *lab.Attempt) {
		require.NoError(a, g.run.admin(g.side).CommitAllOffsets(g.run.T.Context(), g.name, offsets))
	})
}

// replayTarget takes a partition back by a few records. The offset may lie beyond parked records, which must be spared.
func (g *group) replayTarget() (p partition, from int64) {
	p = partition{topic: g.topic}
	log := slices.DeleteFunc(slices.Clone(g.run.input.logsOf(p.topic)[p]), func(r record) bool { return r.key == g.parked })
	return p, log[max(0, g.history.handledPrefix(log)-1-g.random.IntN(10))].offset
}

func (g *group) replay() {
	p, from := g.replayTarget()
	var offsets kadm.Offsets
	offsets.AddOffset(p.topic, p.number, from, -1)
	g.commit(offsets)
	g.Step("%s-%d is reset to %d", p.topic, p.number, from)
	g.history.reset(p, from)
}

// deleteGroup makes the group begin again at the log start.
func (g *group) deleteGroup() {
	g.history.rewinds.begin()
	defer g.history.rewinds.end()
	g.await("the group is deleted", func(a *lab.Attempt) {
		if _, err := g.run.admin(g.side).DeleteGroup(g.run.T.Context(), g.name); !errors.Is(err, kerr.GroupIDNotFound) {
			require.NoError(a, err)
		}
	})
	g.deletion = backlog{since: testbed.Now()}
	for _, log := range g.run.input.logsOf(g.topics...) {
		g.deletion.takes += time.Duration(len(log)) * g.handlerTime()
	}
	if g.lanes {
		g.command(g.enableCommand()...)
	}
}

// export moves the group back with a stop, and may delete the daemon's copy.
func (g *group) export() {
	g.disableLanes()
	g.awaitMerge() // without members, uneven lanes stay uneven, and the export is refused
	g.awaitCatchUp()
	g.whileStopped(func() {
		g.history.atHome.end()
		g.command("groups", "export", "--to", g.run.bootstrap(kafka), "--group", g.name, "--execute")
		g.side = kafka
		if g.random.IntN(2) == 0 && !*control { // Only once: a second deletion would be meant for Kafka's group.
			_ = lab.Try(func(a *lab.Attempt) { g.try(a, "groups", "delete", g.name) })
		}
	})()
}

func (g *group) importOffsets() {
	g.command("groups", "import", "--from", g.run.bootstrap(kafka), "--group", g.name, "--execute")
	g.side = daemon
}
