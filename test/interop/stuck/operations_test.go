package stuck

import (
	"fmt"
	"slices"
	"sync"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows operators go on with their work while a key is parked.
func operationRows() []row {
	return []row{
		{story: "skip", play: skipOne, app: app(librdkafka, member.Retry, 1, 1), quick: true},
		{story: "skip", play: skipOne, app: app(worker, member.Crash, 2, 1)},
		{story: "skip-all", play: skipAll, app: app(franz, member.Leave, 2, 3)},
		{story: "skip-unnamed", play: skipBehindGood, app: cheap},
		{story: "skip-behind", play: skipBehindBatch, app: app(franz, member.Crash, 1, 1)},
		{story: "skip-behind", play: skipBehindBatch, app: app("librdkafka-consumer", member.Crash, 2, 1)},
		{story: "skip-behind", play: skipBehindBatch, app: app(java, member.Crash, 1, 1)},
		{story: "skip-second-bad", play: skipBehindBad, app: cheap},
		{story: "retry-too-early", play: retryTooEarly, app: cheap},
		{story: "churn", play: churn, app: app(franz, "", 3, 2, "INTEROP_HANDLER_MS=20")},
		{story: "churn", play: churn, app: app("librdkafka-consumer", "", 3, 1, "INTEROP_HANDLER_MS=20", autoCommit)},
		{story: "churn", play: churn, app: app(worker, "", 3, 1)},
		{story: "churn", play: churn, app: app(aiokafka, "", 3, 1)},
		{story: "reset", play: reset, app: cheap},
		{story: "restart", play: restartAll, app: app(sarama, member.Crash, 2, 1), prepare: ownDaemons},
		{story: "joined", play: joined, app: app("franz-eager", member.Leave, 2, 2)},
		{story: "neighbour", play: neighbour, app: app(librdkafka, member.Retry, 1, 1)},
		{story: "back-disable", play: disable, app: app(franz, member.Leave, 2, 1)},
		{story: "back-export", play: export, app: cheap},
		{story: "back-rolling", play: rollBack, app: app(librdkafka, member.Hang, 2, 3)},
		{story: "large", play: large, app: app(franz, member.Leave, 40, 10), named: true},
	}
}

func (d *deployment) deadLetters() string {
	name := d.Topic + "-skipped"
	d.CreateTopic(name, testbed.Topic{})
	return name
}

// skipOne has three operators skip the same record at once.
func skipOne(d *deployment) {
	d.begin()
	bad := d.parkBad()
	d.setFate(forbidden, bad)
	errs := make([]error, 3)
	var operators sync.WaitGroup
	for i := range errs {
		operators.Go(func() { _, errs[i] = d.run(d.byKey("skip", badKey)...) })
	}
	operators.Wait()
	require.Contains(d.T, errs, nil)
	d.refused("not parked", d.byKey("skip", badKey)...)
	d.awaitFlow()

	d.must(d.byKey("park", badKey)...)
	d.awaitRevoked()
	d.awaitFlow(badKey)
	d.refused("offset", d.byOffset("skip", bad.Partition, bad.Offset)...)
	d.must(d.byKey("retry", badKey)...)
}

func skipAll(d *deployment) {
	d.begin()
	d.parkBad()
	withHeader := d.bad(badKey)
	withHeader.Headers = []kgo.RecordHeader{{Key: "trace", Value: []byte{0, 1}}}
	tombstone := d.good(badKey)
	tombstone.Value = nil
	d.write(withHeader, tombstone)
	waiting := d.waiting(badKey)
	d.refused("missing", d.byKey("skip", badKey, "--all", "--to", "missing")...)
	d.setFate(forbidden, waiting...)
	topic := d.deadLetters()
	d.must(d.byKey("skip", badKey, "--all", "--to", topic)...)
	copies := d.read(topic)
	require.Len(d.T, copies, len(waiting))
	for i, e := range waiting {
		require.Equal(d.T, e.Key, copies[i].Key)
		require.Equal(d.T, e.Value, copies[i].Value)
		require.Subset(d.T, copies[i].Headers, append(e.Headers, kgo.RecordHeader{Key: "coordinatord.origin.offset", Value: fmt.Append(nil, e.Offset)}))
	}
	d.awaitFlow()
}

// skipBehindGood names a bad record while a good one of its key waits before it, which must not be dropped.
func skipBehindGood(d *deployment) {
	d.begin()
	d.rest()
	d.scale(0)
	bad := d.write(d.good(badKey), d.bad(badKey), d.good(badKey))[1]
	d.must(d.byOffset("park", bad.Partition, bad.Offset)...)
	d.refused("offset", d.byOffset("skip", bad.Partition, bad.Offset)...)
	d.mend()
	d.must(d.byKey("retry", badKey)...)
}

// retryTooEarly retries with an application that is not mended. The probe must park the key again.
func retryTooEarly(d *deployment) {
	d.begin(probing)
	d.parkBad()
	d.startFeed()
	begun := testbed.Now()
	d.must(d.byKey("retry", badKey)...)
	d.awaitWithin(3**patience, "the key is parked again", func(a *lab.Attempt) {
		require.NotEmpty(a, d.lines("failed", begun))
		require.NotEmpty(a, d.parkedSlots(a))
	})
	d.figure("parked again after %.0f s and %d failures", secondsSince(begun), len(d.lines("failed", begun)))
	require.LessOrEqual(d.T, len(d.lines("failed", begun)), 2)
	d.awaitFlow(badKey)
	d.release(badKey)
}

// churn parks and retries keys with records in flight, while members come and go.
func churn(d *deployment) {
	const rounds, parked = 12, 3
	d.begin()
	for n := range rounds {
		d.write(d.round()...)
		d.must(d.byKey("park", keyOf(n%(parked+2)))...)
		d.scale(1 + n*3%4)
		d.write(d.round()...)
		if n >= parked {
			d.must(d.byKey("retry", keyOf((n-parked)%(parked+2)))...)
		}
		d.pause(restartDelay)
	}
	d.must(d.keys("retry", "--all")...)
	d.scale(1)
	d.awaitWhole()
}

// reset rewinds the group. The key stays parked, and its retry begins at the new offset.
func reset(d *deployment) {
	d.begin()
	d.parkBad()
	d.rewind(d.resetToEarliest)
	d.mu.Lock()
	clear(d.handled) // all records must come again
	d.mu.Unlock()
	d.release(badKey)
}

func restartAll(d *deployment) {
	d.begin()
	d.parkBad()
	d.startFeed()
	parked := testbed.Now()
	d.Daemons.Kill()
	require.NoError(d.T, d.Daemons.Start(d.T.Context()))
	d.awaitFlow(badKey)
	d.scale(0)
	require.NoError(d.T, d.Daemons.Stop())
	require.NoError(d.T, d.Daemons.Start(d.T.Context()))
	d.scale(1)
	d.awaitFlow(badKey)
	require.Empty(d.T, d.lines("failed", parked))
	d.release(badKey)
}

// joined reads two topics with the assignor range. A skip in one drops nothing in the other.
func joined(d *deployment) {
	other := d.Topic + "-joined"
	d.CreateTopic(other, testbed.Topic{Partitions: d.app.partitions})
	d.topics = append(d.topics, other)
	d.begin()
	d.rewind(func() { d.parkBad() }) // the driver prints commits without their topic
	d.awaitMembers()
	d.awaitRevoked()
	d.awaitFlow(badKey)
	waiting := d.waiting(badKey)
	own := slices.DeleteFunc(slices.Clone(waiting), func(e *entry) bool { return e.Topic == other })
	require.Less(d.T, len(own), len(waiting), "the key waits in both topics")
	d.setFate(forbidden, own...)
	d.must(d.byKey("skip", badKey, "--all")...)
	d.awaitFlow()
}

// otherGroup returns a healthy application on the same topic, without pods. Its ledger is empty.
func (d *deployment) otherGroup() *deployment {
	other := &deployment{
		Bed: d.Bed, ledger: newLedger(), group: d.group + "-other", topics: d.topics, command: d.command, app: d.app, bootstrap: d.bootstrap,
	}
	other.app.fault = ""
	other.background = testbed.NewBackground(d.T)
	return other
}

// neighbour has a healthy group with the same client id on the same topic, which must get the key that the probe parks for the other.
func neighbour(d *deployment) {
	other := d.otherGroup()
	defer other.report()
	other.eventually("lanes", "enable", other.group, probing)
	other.scale(4)
	d.begin(probing)
	other.awaitMembers()
	bad, _ := d.poison(d.bad(badKey), goodBefore)
	d.awaitBlame(bad, 3**patience)
	d.stopFeed()
	other.entries = d.entries
	other.awaitHandled("the neighbour has all records")
	other.requireParked()
	other.scale(0)
	require.NoError(d.T, other.verdict().Err())
	d.release(badKey)
}

func disable(d *deployment) {
	d.begin()
	d.parkBad()
	d.refused("(?s)parked.*--force", "lanes", "disable", d.group)
	d.mend()
	d.awaitFlow(badKey)
	d.requireParked(badKey)
	d.rewind(func() {
		d.must("lanes", "disable", d.group, "--force")
		d.awaitFlow()
	})
	d.requireParked()
}

func export(d *deployment) {
	d.begin()
	d.parkBad()
	d.scale(0)
	d.awaitMembers()
	args := []string{"groups", "export", "--to", d.Kafka.Bootstrap(), "--group", d.group, "--execute"}
	d.refused("(?s)parked.*--force", args...)
	d.rewind(func() { d.must(append(args, "--force")...) })
	d.bootstrap = d.Kafka.Bootstrap()
	d.app.env = []string{resetToLatest}
	d.mend()
	d.awaitFlow()
}

// rollBack comes from Kafka, returns there with a parked key, and comes again. The old park must not hold the key then.
func rollBack(d *deployment) {
	arrive := func() {
		d.bootstrap = d.Daemons.Bootstrap()
		d.roll()
		d.await("the group is guarded", func(a *lab.Attempt) { require.Equal(a, "guarded", d.describe(a).Phase) })
	}
	d.bootstrap = d.Kafka.Bootstrap()
	d.scale(d.app.members)
	d.startFeed()
	d.awaitFlow()
	arrive()
	d.eventually("lanes", "enable", d.group)
	d.parkBad()
	d.startFeed()
	d.app.env = []string{resetToLatest}
	d.app.fault = "" // the old pods may get the bad record again
	d.bootstrap = d.Kafka.Bootstrap()
	d.rewind(func() {
		d.scale(d.app.members + 1)
		d.await("the new pod waits", func(a *lab.Attempt) { require.Contains(a, d.describe(a).Reason, "parked keys") })
		d.scale(1)
		d.await("the group has returned", func(a *lab.Attempt) { require.Equal(a, "kafka", d.describe(a).Home) })
		d.scale(d.app.members)
		d.awaitFlow()
	})
	d.awaitLog(`(?i)warn.*parked`)
	arrive()
	d.awaitFlow()
	d.requireParked()
}

// large has ten times the members, and a deep log behind the parked record.
func large(d *deployment) {
	d.begin()
	d.parkBad()
	for range 200 {
		d.write(append(d.innocents(990), slices.Concat(d.round(), d.round())...)...)
	}
	d.finishIncident("operator")
}
