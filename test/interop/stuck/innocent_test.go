package stuck

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows the probe is on and no record is bad. A parked key would fail them, since nobody retries it.
func innocentRows() []row {
	return []row{
		{story: "outage", play: outages(7 * parkAfter), app: app(librdkafka, member.Retry, 2, 1)},
		{story: "outage", play: outages(7 * parkAfter), app: app(franz, member.Crash, 2, 6)},
		{story: "outage", play: outages(7 * parkAfter), app: app(franz, member.Retry, 1, 1)},
		{story: "flapping", play: flapping, app: app(librdkafka, member.Retry, 1, 1)},
		{story: "flapping", play: flapping, app: app(sarama, member.Crash, 2, 1)},
		{story: "deploy", play: deploys, app: app(franz, "", 4, 1, autoCommit)},
		{story: "slow-broker", play: slowBroker, app: app(librdkafka, "", 2, 1), prepare: behindProxy},
		{story: "aborted", play: abortedTransactions, app: app(librdkafka, "", 1, 1)},
		{story: "aborted", play: abortedTransactions, app: app(kafkajs, "", 2, 1)},
		{story: "healthy", play: healthy, app: app(librdkafka, "", 2, 6, "INTEROP_COMMIT_MS=5000")},
		{story: "healthy", play: healthy, app: app(sarama, "", 4, 1)},
	}
}

func (d *deployment) pause(duration time.Duration) { lab.Pause(d.T.Context(), duration) }

var flapping = outages(25*time.Second, 3*time.Second, 13*time.Second, time.Second, 22*time.Second, 6*time.Second, 12*time.Second, 2*time.Second, 25*time.Second)

// outages makes all records fail for the first duration, succeed for the second, and so on.
func outages(durations ...time.Duration) func(*deployment) {
	return func(d *deployment) {
		file := filepath.Join(d.T.TempDir(), "outage")
		d.app.env = append(d.app.env, member.OutageVariable+"="+file)
		d.begin(probing)
		for i, duration := range durations {
			if i%2 == 1 {
				d.pause(duration)
				continue
			}
			d.Step("the outage begins")
			require.NoError(d.T, os.WriteFile(file, nil, 0o600))
			d.pause(duration)
			require.NoError(d.T, os.Remove(file))
			d.Step("the outage ends")
		}
		require.NotEmpty(d.T, d.lines("failed", 0))
		d.awaitRecovery()
	}
}

func (d *deployment) awaitRecovery() {
	d.T.Helper()
	begun := testbed.Now()
	d.requireParked()
	d.awaitFlow()
	d.figure("recovered after %.0f s", secondsSince(begun))
	d.requireParked()
}

func deploys(d *deployment) {
	d.begin(probing)
	d.roll()
	d.roll()
	d.scale(0)
	d.pause(2 * parkAfter)
	d.scale(d.app.members)
	d.awaitRecovery()
}

func behindProxy(t *testing.T, d *deployment, o *testbed.Options) {
	d.proxy = testbed.StartProxy(t)
	kafka := kafkaOptions()
	kafka.Listeners = []realkafka.Listener{d.proxy.Listener}
	o.Kafka = testbed.StartKafka(t, kafka)
	o.Via = d.proxy.Listener.Advertised
}

func slowBroker(d *deployment) {
	d.begin(probing)
	for _, delay := range []time.Duration{parkAfter / 5, parkAfter + time.Second} {
		d.Step("each request takes %v", delay)
		d.proxy.SetDelay(delay)
		d.pause(4 * parkAfter)
	}
	d.proxy.SetDelay(0)
	d.awaitRecovery()
}

// abortedTransactions ends the log with aborted records, and then with an open transaction. The members read with read_committed.
func abortedTransactions(d *deployment) {
	d.begin(probing)
	d.rest()
	producer := d.Producer(append(producerOptions, kgo.TransactionalID(d.group), kgo.TransactionTimeout(testbed.Patience))...)
	abort := func(whileOpen func()) {
		require.NoError(d.T, producer.BeginTransaction())
		_, err := d.produce(producer, forbidden, d.round())
		require.NoError(d.T, err)
		whileOpen()
		require.NoError(d.T, producer.EndTransaction(d.T.Context(), kgo.TryAbort))
	}
	d.requireNoRebalance(func() {
		abort(func() {})
		d.pause(2 * parkAfter)
		for range 10 { // only one lane commits
			d.write(d.good(badKey))
			d.pause(parkAfter / 5)
		}
		abort(func() {
			d.write(d.round()...)
			d.pause(2 * parkAfter)
		})
	})
	d.awaitRecovery()
}

// healthy has steady records, then none, and then single ones.
func healthy(d *deployment) {
	d.begin(probing)
	d.requireNoRebalance(func() {
		d.pause(2 * parkAfter)
		d.stopFeed()
		for n := range 3 {
			d.pause(parkAfter + 2*time.Second)
			d.write(d.good(keyOf(n)))
		}
		d.awaitFlow()
	})
}

func (d *deployment) requireNoRebalance(during func()) {
	d.T.Helper()
	d.await("the group is settled", func(a *lab.Attempt) { require.Empty(a, d.counts("assigned", testbed.Now()-parkAfter.Microseconds())) })
	begun := testbed.Now()
	during()
	require.Empty(d.T, d.counts("assigned", begun), "rebalances")
	d.figure("no rebalance in %.0f s", secondsSince(begun))
}
