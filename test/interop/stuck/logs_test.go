package stuck

import (
	"regexp"
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const lossLogged = "WARN.*parked records deleted"

// In these rows the log changes under a parked key.
func logRows() []row {
	return []row{
		{story: "log-trimmed", play: trimmed, app: app(librdkafka, member.Retry, 1, 1)},
		{story: "log-trimmed", play: trimmed, app: app(worker, member.Crash, 1, 1)},
		{story: "log-trimmed-unseen", play: trimmedUnseen, app: cheap, prepare: ownDaemons},
		{story: "log-compacted", play: compacted, app: cheap},
		{story: "log-truncated", play: truncated, app: cheap, prepare: withReplica},
		{story: "log-grown", play: grown, app: app(librdkafka, member.Retry, 1, 1, "INTEROP_SETTINGS=topic.metadata.refresh.interval.ms=5000")},
		{story: "log-recreated", play: recreated, app: cheap},
	}
}

// awaitLog waits for a line about the group that matches a regular expression.
func (d *deployment) awaitLog(pattern string) {
	d.T.Helper()
	re := regexp.MustCompile(pattern)
	d.await("the log has "+pattern, func(a *lab.Attempt) {
		require.True(a, slices.ContainsFunc(d.DaemonEvents(d.group), func(e testbed.Event) bool { return re.MatchString(e.Text) }))
	})
}

// trimmed deletes the first parked records. A member that was sent out of range would lose the others.
func trimmed(d *deployment) {
	d.begin()
	bad := d.parkBad()
	d.rest(badKey)
	d.DeleteRecords(bad.Offset)
	d.awaitFlow(badKey)
	d.rest(badKey)
	require.Zero(d.T, d.list(d.T)[0].Lost)

	waiting := d.waiting(badKey)
	d.setFate(optional, waiting[:2]...)
	d.DeleteRecords(waiting[1].Offset + 5)
	d.await("the loss is reported", func(a *lab.Attempt) {
		listed := d.list(a)
		require.Len(d.T, listed, 1)
		require.Positive(a, listed[0].Lost)
		require.Equal(a, waiting[2].Offset, listed[0].Offset)
		d.figure("2 deleted, %d reported", listed[0].Lost)
	})
	d.awaitLog(lossLogged)
	d.refused("offset", d.byOffset("skip", bad.Partition, bad.Offset)...)
	d.app.env = []string{resetToLatest}
	d.release(badKey)
}

// trimmedUnseen deletes parked records while the group and the daemons are down. The group's offset is then below the log start.
func trimmedUnseen(d *deployment) {
	d.begin()
	d.parkBad()
	d.rest(badKey)
	d.scale(0)
	d.Daemons.Kill()
	d.setFate(optional, d.waiting(badKey)...)
	d.DeleteRecords(d.write(d.round()...)[0].Offset)
	require.NoError(d.T, d.Daemons.Start(d.T.Context()))
	d.eventually(d.keys("retry", "--all")...)
	d.app.env = []string{resetToLatest}
	d.scale(1)
	d.awaitFlow()
	d.awaitLog(`WARN.*(deleted|removed).* before .*processed`)
}

// compacted removes the bad record. Skipping its offset must not drop the key's latest value.
func compacted(d *deployment) {
	d.Configure("segment.ms", "100")
	d.Configure("min.cleanable.dirty.ratio", "0")
	d.begin()
	bad := d.parkBad()
	waiting := d.waiting(badKey)
	d.setFate(optional, waiting[:len(waiting)-1]...)
	d.compactBadKey()
	d.requireParked(badKey)
	d.awaitLog(lossLogged)
	d.Configure("cleanup.policy", "delete") // further records must not erase unread ones
	d.refused("offset", d.byOffset("skip", bad.Partition, bad.Offset)...)
	d.release(badKey)
}

func withReplica(t *testing.T, _ *deployment, o *testbed.Options) {
	kafka := kafkaOptions()
	kafka.Brokers = 3
	o.Kafka = testbed.StartKafka(t, kafka)
	o.Topic.Replicas = []int32{2, 3}
}

// truncated loses the parked records in an unclean election. The key then gets new ones below its parked offset.
func truncated(d *deployment) {
	d.begin()
	d.rest()
	require.NoError(d.T, d.Kafka.Broker(3).Stop(d.T.Context()))
	d.AwaitLeader(2, 1)
	end := d.write(d.round()...)[0].Offset
	d.parkBad()
	d.rest(badKey)
	d.setFate(forbidden, d.waiting(badKey)...)
	d.Kafka.Broker(2).Kill()
	require.NoError(d.T, d.Kafka.Broker(3).Start(d.T.Context()))
	d.AwaitLeader(-1, 0)
	d.Direct = d.Producer(append(producerOptions, kgo.DisableIdempotentWrite())...) // the old one would first try the dead broker
	d.Elect(kadm.ElectLiveReplica, []int32{3, 2}, 1)
	regrown := d.write(slices.Concat(d.round(), d.round(), d.round(), d.round(), d.round())...)
	require.Equal(d.T, end, regrown[0].Offset, "the log was not truncated")
	d.awaitFlow(badKey)
	d.release(badKey)
}

// grown adds partitions beyond the first lane's number, so that the lanes around the parked key are renumbered.
func grown(d *deployment) {
	const partitions = 104
	d.begin()
	d.must("lanes", "enable", d.group, testbed.OrderByKey)
	d.parkBad()
	updated, err := d.Admin().UpdatePartitions(d.T.Context(), partitions, d.Topic)
	require.NoError(d.T, err)
	require.NoError(d.T, updated.Error())
	d.AwaitPartitions(d.Admin(), d.Topic, partitions)
	d.Direct = d.Producer(producerOptions...) // the old one knows one partition
	var records []*kgo.Record
	for p := range partitions {
		r := d.good(keyOf(keyCount + p))
		r.Partition = int32(p)
		records = append(records, r)
	}
	d.write(records...)
	d.awaitFlow(badKey)
	d.release(badKey)
}

// recreated requires that a park ends with its topic.
func recreated(d *deployment) {
	d.begin()
	d.parkBad()
	d.scale(0)
	d.setFate(forbidden, d.waiting(badKey)...)
	d.DeleteTopic(d.Topic)
	d.Direct = d.Producer(producerOptions...) // the old one knows the old topic id
	d.CreateTopic(d.Topic, testbed.Topic{})
	d.write(d.round()...)
	d.scale(1)
	d.awaitFlow()
	d.requireParked()
	d.awaitLog(lossLogged)
}
