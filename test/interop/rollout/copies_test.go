package rollout

import (
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// kafkaMinRetention is the lowest offsets.retention.minutes.
const kafkaMinRetention = time.Minute

// copierClientID is shown only the offsets that the daemon has stored, like groups export.
const copierClientID = "coordinatord-cli-copy-test"

func TestCopies(t *testing.T) {
	app, replaying := plain(librdkafka, eager), application{library: franz, protocol: cooperative, earliest: true}
	brisk := []string{"--mirror-interval=100ms"}
	runRows(t, oneBroker, []row{
		{story: "copy-exported", app: app, args: brisk, play: copyDeleted(exportCopy, kafka), quick: true},
		{story: "copy-exported-and-back", app: app, args: brisk, play: copyDeleted(exportCopy, daemon)},
		{story: "copy-returned", app: app, args: brisk, play: copyDeleted(returnIdle, kafka)},
		{story: "copy-imported", app: app, args: brisk, play: copyDeleted(importCopy, kafka)},
		{story: "copy-expired", app: app, args: []string{"--offsets.retention.minutes=1", "--offsets.retention.check.interval.ms=1000"}, play: expiresOnDaemon},
		{story: "copy-deleted-on-kafka", app: replaying, play: deletedOnKafka(0)},
		{story: "copy-deleted-on-kafka", app: application{library: franz, protocol: consumer, earliest: true}, play: deletedOnKafka(0)},
		{story: "copy-deleted-on-kafka-later", app: replaying, args: append(brisk, "--mirror-offsets"), play: deletedOnKafka(kafkaMinRetention)},
		{story: "copy-expired-on-kafka", app: app, prepare: withShortRetention, play: expiresOnKafka},
	})
}

func (d *deployment) stopEveryPod() {
	for len(d.pods.Running) > 0 {
		d.stop(d.pods.Running[0])
	}
}

// rest stops the group, and waits until the daemon has it without a guard member.
func (d *deployment) rest() {
	d.stopEveryPod()
	d.await("the group rests on the daemon", func(a *lab.Attempt) {
		var g httpapi.GroupHome
		d.Get(a, "/v1/groups/"+d.group, &g)
		require.Equal(a, "unguarded", g.Phase)
	})
}

// moveWithAStop has a group from Kafka work on the daemon.
func (d *deployment) moveWithAStop() {
	d.workOnKafka()
	d.scale(daemon, 1)
	d.awaitHome(daemon)
}

// workOnKafka leaves a stopped group with a backlog.
func (d *deployment) workOnKafka() {
	d.begin(kafka)
	d.scale(kafka, 1)
	d.stopEveryPod()
}

func (d *deployment) awaitNoOffsets(admin *kadm.Client) {
	d.await("the offsets have expired", func(a *lab.Attempt) {
		offsets, err := admin.FetchOffsets(d.T.Context(), d.group)
		require.NoError(a, err)
		require.Empty(a, offsets)
	})
}

func exportCopy(d *deployment) {
	d.moveWithAStop()
	d.rest()
	d.Command(d.T, "groups", "export", "--to", d.bootstrap(kafka), "--group", d.group, "--execute")
}

func importCopy(d *deployment) {
	d.workOnKafka()
	d.Command(d.T, "groups", "import", "--from", d.bootstrap(kafka), "--group", d.group, "--execute")
}

// returnIdle rolls back a group that has nothing to commit on Kafka. Then it gives the stopped group a backlog.
func returnIdle(d *deployment) {
	d.moveWithAStop()
	d.drain()
	d.pods.Start(kafka)
	d.awaitHome(kafka)
	d.awaitAssigned()
	d.rest()
	d.Produce(d.Direct, d.nextRecords(backlog))
	d.startFeed()
}

func copyDeleted(leaveCopy func(*deployment), next side) func(*deployment) {
	return func(d *deployment) {
		leaveCopy(d)
		d.Command(d.T, "groups", "delete", d.group)
		require.NoError(d.T, d.Daemons.Nodes[0].Stop()) // it finishes the mirror's work
		require.NoError(d.T, d.Daemons.Nodes[0].Start(d.T.Context()))
		d.resume(next)
	}
}

// resume starts a pod, and writes beyond the backlog, so that a pod that has skipped it gets work too.
func (d *deployment) resume(s side) {
	d.stopFeed()
	p := d.pods.Start(s)
	ahead := int64(2 * backlog)
	d.await("the pod works", func(a *lab.Attempt) {
		ahead++
		d.Produce(d.Direct, d.nextRecords(ahead))
		require.Positive(a, p.Work())
	})
	d.startFeed()
	d.awaitWork()
}

func expiresOnDaemon(d *deployment) {
	d.moveWithAStop()
	d.rest()
	d.awaitNoOffsets(kadm.NewClient(testbed.NewClient(d.T, d.bootstrap(daemon), kgo.ClientID(copierClientID))))
	d.resume(daemon)
}

func withShortRetention(t *testing.T, _ *deployment, o *testbed.Options) {
	options := kafkaOptions(1)
	options.Properties["offsets.retention.minutes"] = "1"
	options.Properties["offsets.retention.check.interval.ms"] = "1000"
	o.Kafka = testbed.StartKafka(t, options)
}

func expiresOnKafka(d *deployment) {
	d.moveWithAStop()
	d.rest()
	d.awaitNoOffsets(d.Admin())
	d.resume(daemon)
}

// deletedOnKafka deletes a group that has rested for a time. From kafkaMinRetention on, only the broker's setting rules out an expiry.
func deletedOnKafka(rested time.Duration) func(*deployment) {
	return func(d *deployment) {
		d.moveWithAStop()
		d.drain()
		d.rest()
		lab.Pause(d.T.Context(), rested)
		_, err := d.Admin().DeleteGroup(d.T.Context(), d.group)
		require.NoError(d.T, err)
		var records int64
		for _, s := range d.progress {
			records += s.end
		}
		defer d.outage("the group is deleted on Kafka")()
		p := d.pods.Start(daemon)
		d.await("all records are read again", func(a *lab.Attempt) { require.Equal(a, records, p.Work()) })
	}
}
