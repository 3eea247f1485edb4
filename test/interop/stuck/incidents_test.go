package stuck

import (
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	parkAfter  = 10 * time.Second
	goodBefore = 20 // records that precede the bad one in its batch

	autoCommit      = "INTEROP_COMMIT_MS=1000"
	resetToLatest   = "INTEROP_SETTINGS=auto.offset.reset=latest"
	defaultSettings = "INTEROP_SETTINGS=session.timeout.ms=45000,heartbeat.interval.ms=3000,max.poll.records=500"
)

var probing = "--park-after=" + parkAfter.String()

// In these rows one record fails, and its key is parked by an operator or by the probe.
func incidentRows() []row {
	static := app(franz, member.Crash, 2, 1)
	static.static = true
	return []row{
		{story: "probe", play: byProbe, app: app(java, member.Deserialize, 1, 1)},
		{story: "probe", play: byProbe, app: app("java-consumer", member.Retry, 2, 6)},
		{story: "probe", play: byProbe, app: app(spring, member.Retry, 1, 1)},
		{story: "probe", play: byProbe, app: app(librdkafka, member.Retry, 4, 1)},
		{story: "probe", play: byProbe, app: app("librdkafka-cooperative", member.Crash, 1, 1, autoCommit)},
		{story: "probe", play: byProbe, app: app(franz, member.Crash, 4, 1)},
		{story: "probe", play: byProbe, app: app(franz, member.Leave, 2, 6)},
		{story: "probe", play: byProbe, app: app(sarama, member.Hang, 1, 1)},
		{story: "probe", play: byProbe, app: app(sarama, member.Hang, 4, 1)},
		{story: "probe", play: byProbe, app: app(kafkajs, member.Retry, 1, 1)},
		{story: "probe", play: byProbe, app: app(transactional, member.Crash, 1, 1)},
		{story: "probe-static", play: byProbe, app: static},
		{story: "probe-batch", play: largeBatch, app: app(franz, member.Crash, 1, 1, "INTEROP_SETTINGS=max.poll.records=500")},
		{story: "probe-leader-killed", play: probeUnderKills, app: app(librdkafka, member.Retry, 1, 1), prepare: ownDaemons},
		{story: "probe-busy-key", play: busyKey, app: cheap},
		{story: "defaults", play: withDefaults, app: app(java, member.Crash, 1, 1, defaultSettings), named: true},

		{story: "hand", play: byHand, app: app(java, member.Deserialize, 4, 1)},
		{story: "hand", play: byHand, app: app("java-cooperative", member.Retry, 1, 1)},
		{story: "hand", play: byHand, app: app(spring, member.Deserialize, 1, 3)},
		{story: "hand", play: byHand, app: app(librdkafka, member.Retry, 1, 1), quick: true},
		{story: "hand", play: byHand, app: app("librdkafka-consumer", member.Hang, 2, 6)},
		{story: "hand", play: byHand, app: app(franz, member.Crash, 1, 1), quick: true},
		{story: "hand", play: byHand, app: app("franz-consumer", member.Hang, 4, 1)},
		{story: "hand", play: byHand, app: app(sarama, member.Crash, 2, 6)},
		{story: "hand", play: byHand, app: app(kafkajs, member.Crash, 4, 1)},
		{story: "hand", play: byHand, app: app(worker, member.Crash, 1, 1), quick: true},
		{story: "hand", play: byHand, app: app(worker, member.Retry, 2, 3)},
		{story: "hand", play: byHand, app: app(transactional, member.Crash, 2, 1)},
		{story: "hand-leader-killed", play: handUnderKills, app: app(franz, member.Crash, 4, 1), prepare: ownDaemons},
		{story: "stall", play: withoutProbe, app: app(franz, member.Crash, 1, 1)},
	}
}

// byHand parks the position that the client has printed.
func byHand(d *deployment) {
	d.begin()
	_, failure := d.poison(d.bad(badKey), goodBefore)
	begun := testbed.Now()
	d.must(d.byOffset("park", failure.Partition, failure.Offset)...)
	d.awaitFlow(badKey)
	rebalances := d.rebalancesSince(begun)
	d.figure("others go on after %.0f s and %d rebalances", secondsSince(begun), rebalances)
	if d.app.members == 1 { // otherwise restarts and the balancer cause further ones
		assert.LessOrEqual(d.T, rebalances, 2, "rebalances after the park")
	}
	d.finishIncident("operator")
}

// rebalancesSince returns the most assignments that a process has had, up to the last one that gave it something.
func (d *deployment) rebalancesSince(at int64) (most int) {
	counts := map[string]int{}
	for _, o := range d.lines("assigned", at) {
		counts[o.process]++
		if len(o.Partitions) > 0 {
			most = max(most, counts[o.process])
		}
	}
	return most
}

func byProbe(d *deployment) {
	d.begin(probing)
	bad, _ := d.poison(d.bad(badKey), goodBefore)
	d.awaitBlame(bad, 3**patience)
	d.finishIncident("probe")
}

// busyKey has good records of the bad key in the same batch, and no feed. A skip must drop the bad record alone.
func busyKey(d *deployment) {
	d.begin(probing)
	d.rest()
	records := d.innocents(80)
	for i := 0; i < len(records); i += 2 {
		records[i] = d.good(badKey)
	}
	records[goodBefore] = d.bad(badKey)
	bad := d.write(records...)[goodBefore]
	d.awaitBlame(bad, 3**patience)
	d.setFate(forbidden, bad)
	d.must(d.byKey("skip", badKey)...)
}

func withDefaults(d *deployment) {
	d.begin("--park-after=1m")
	bad, _ := d.poison(d.bad(badKey), goodBefore)
	d.awaitBlame(bad, 6**patience)
	d.finishIncident("probe")
}

func largeBatch(d *deployment) {
	d.begin(probing)
	bad, _ := d.poison(d.bad(badKey), 450)
	d.awaitBlame(bad, 3**patience)
	var trials int
	for _, failure := range d.lines("failed", 0) {
		if failure.Partition != bad.Partition { // a sole member gets lanes only from the probe
			trials++
		}
	}
	d.figure("%d of them in the probe", trials)
	assert.Positive(d.T, trials)
	assert.LessOrEqual(d.T, trials, 5, "failures in the probe")
	d.finishIncident("probe")
}

func (d *deployment) awaitBlame(bad *entry, limit time.Duration) {
	d.T.Helper()
	d.awaitWithin(limit, "the probe parks a key", func(a *lab.Attempt) { require.NotEmpty(a, d.parkedSlots(a)) })
	d.figure("parked after %.0f s and %d failures", secondsSince(bad.sent), len(d.lines("failed", 0)))
	d.requireParked(badKey)
	d.awaitFlow(badKey)
}

// finishIncident checks the reports about the parked key, and retries it.
func (d *deployment) finishIncident(cause string) {
	d.T.Helper()
	d.rest(badKey)
	waiting := d.waiting(badKey)
	listed := d.list(d.T)
	require.Len(d.T, listed, 1)
	assert.Equal(d.T, cause, listed[0].Cause)
	assert.Equal(d.T, waiting[0].Partition, listed[0].Partition)
	// Earlier records of the key may be handled, but not committed.
	assert.LessOrEqual(d.T, listed[0].Offset, waiting[0].Offset)
	assert.Len(d.T, d.entriesWith(func(e *entry) bool { return string(e.Key) == badKey && e.Offset >= listed[0].Offset }), listed[0].Waiting)
	d.startFeed()
	d.release(badKey)
	if d.app.members == 1 {
		d.awaitWhole()
	}
	for _, e := range d.DaemonEvents(d.group) {
		require.NotContains(d.T, e.Text, badKey, "a key is in the log")
	}
}

func (d *deployment) killLeader() {
	d.T.Helper()
	leader, err := d.Daemons.Leader(d.T.Context())
	require.NoError(d.T, err)
	d.Step("kill the leader, node-%d", leader.ID)
	leader.Kill()
	_, err = d.Daemons.Leader(d.T.Context())
	require.NoError(d.T, err)
	require.NoError(d.T, leader.Start(d.T.Context()))
}

func handUnderKills(d *deployment) {
	d.begin()
	d.poison(d.bad(badKey), goodBefore)
	d.must(d.byKey("park", badKey)...)
	d.killLeader()
	d.awaitFlow(badKey)
	d.mend()
	d.killLeader()
	d.awaitFlow(badKey)
	d.requireParked(badKey)
	d.must(d.byKey("retry", badKey)...)
	d.killLeader()
	d.awaitFlow()
}

func probeUnderKills(d *deployment) {
	d.begin(probing)
	bad, _ := d.poison(d.bad(badKey), goodBefore)
	d.await("the probe has cut the partition", func(a *lab.Attempt) { require.Positive(a, d.lanes(a)) })
	d.killLeader()
	d.awaitBlame(bad, 3**patience)
	d.killLeader()
	d.finishIncident("probe")
}

// withoutProbe leaves the search to the operator, whom the description of the group must lead to the commands.
func withoutProbe(d *deployment) {
	d.begin()
	bad, _ := d.poison(d.bad(badKey), 0)
	d.await("the description names the stall", func(a *lab.Attempt) {
		lab.Pause(d.T.Context(), 5*time.Second)
		require.Contains(a, d.must("groups", "describe", d.group), fmt.Sprint("keys park --group ", d.group))
	})
	d.figure("named after %.0f s", secondsSince(bad.sent))
	d.requireParked()
	d.mend()
}
