package rollout

import (
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows two applications with different topics share a group id. The first runs on the daemon, and the second at Kafka.
func TestVisitors(t *testing.T) {
	runRows(t, oneBroker, []row{
		{story: "visitor-backlog", app: plain(librdkafka, cooperative), play: visitorBesideABacklog},
		{story: "visitor-parked", app: plain(librdkafka, eager), daemons: 1, play: visitorBesideAPark},
		{story: "visitor-parked", app: plain(librdkafka, cooperative), daemons: 1, play: visitorBesideAPark},
		{story: "visitor-parked", app: plain(java, cooperative), daemons: 1, play: visitorBesideAPark},
		{story: "visitor-parked", app: plain(librdkafka, consumer), daemons: 1, play: visitorBesideAPark},
		{story: "visitor-in-restart", app: plain(librdkafka, eager), play: visitorDuringARestart},
		{story: "visitor-in-restart", app: plain(franz, cooperative), play: visitorDuringARestart},
		{story: "reader-leaves", app: plain(franz, cooperative), play: readerOfAParkedGroup},
		{story: "reader-leaves", app: plain(franz, consumer), play: readerOfAParkedGroup},
	})
}

// newVisitor returns the second application, which has no pod yet. Its records are judged when it ends.
func (d *deployment) newVisitor() *deployment {
	o := testbed.Options{Topic: testbed.Topic{Partitions: partitions}, Producer: []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}}
	v := &deployment{Bed: d.WithOtherTopic(d.T, o), app: d.app, group: d.group, history: newHistory(), background: d.background}
	v.app.earliest = true
	v.command, v.pods = v.app.install(d.T), v.newPods()
	v.startFeed()
	return v
}

func (d *deployment) endVisit() {
	d.drain()
	d.stopEveryPod()
	require.NoError(d.T, d.verdict().Err(), "the visitor's records")
}

// awaitMirrored waits until Kafka has a commit that the daemon has only got since the call.
func (d *deployment) awaitMirrored(partition int32) {
	d.T.Helper()
	before, err := d.DaemonAdmin().FetchOffsets(d.T.Context(), d.group)
	require.NoError(d.T, err)
	d.await("the mirror runs", func(a *lab.Attempt) {
		onKafka, err := d.Admin().FetchOffsets(d.T.Context(), d.group)
		require.NoError(a, err)
		require.Greater(a, onKafka[d.Topic][partition].At, before[d.Topic][partition].At)
	})
}

func visitorBesideABacklog(d *deployment) {
	d.fallBehind(300)
	assertStayed, v := d.awaitGuardedNow(), d.newVisitor()
	v.scale(kafka, 1)
	g := d.describe(d.T)
	assert.Equal(d.T, "guarded", g.Phase)
	assert.Empty(d.T, g.Reason)
	require.NotNil(d.T, g.Lanes, "the first application has lost its lanes")
	assert.Positive(d.T, g.Lanes.Split)
	v.scale(kafka, replicas)
	d.awaitMirrored((d.burst.partition + 1) % partitions)
	assertStayed()

	d.pods.Start(kafka) // a reader still begins a return
	d.awaitHome(kafka)
	d.awaitProgress()
	v.awaitWork()
	v.endVisit()
}

// awaitGuardedNow is awaitGuarded without a wait for work.
func (d *deployment) awaitGuardedNow() (assertStayed func()) {
	d.await("the group is guarded", func(a *lab.Attempt) { require.Equal(a, "guarded", d.describe(a).Phase) })
	returns := d.logged(`"phase": "returning"`)
	return func() { assert.Equal(d.T, returns, d.logged(`"phase": "returning"`), "returns") }
}

// park runs a group from Kafka on the daemon with a parked key. The result retries that key.
func (d *deployment) park() (retry func()) {
	d.arrive()
	key := []string{"--group", d.group, "--partition", "0", "--key", keyOf(0, 0)}
	d.Command(d.T, "lanes", "enable", d.group, testbed.OrderByKey)
	d.await("the key is parked", func(a *lab.Attempt) { d.Command(a, append([]string{"keys", "park"}, key...)...) })
	d.awaitProgress()
	return func() {
		d.Command(d.T, append([]string{"keys", "retry"}, key...)...)
		d.awaitProgress()
	}
}

// restartParked stops all pods, calls meanwhile once the guard member has left or is known to stay, and starts them again. The key must still be parked.
func (d *deployment) restartParked(meanwhile func()) {
	d.T.Helper()
	d.stopEveryPod()
	d.await("the group rests", func(a *lab.Attempt) {
		if g := d.describe(a); !strings.Contains(g.Reason, "partitions of other topics") {
			require.NotContains(a, []string{"guarded", "returning"}, g.Phase)
		}
	})
	meanwhile()
	for range replicas {
		d.pods.Start(daemon)
	}
	d.awaitProgress()
	g := d.describe(d.T)
	require.Equal(d.T, string(daemon), g.Home)
	require.Len(d.T, g.Parked, 1, "the park has ended")
	d.awaitGuardedNow()
	d.awaitMirrored(1)
}

func visitorBesideAPark(d *deployment) {
	retry := d.park()
	v := d.newVisitor()
	v.scale(kafka, 1)
	d.awaitMirrored(1)
	assert.Zero(d.T, d.Metric("coordinatord_groups_contested"))
	d.restartParked(v.awaitWork)
	v.scale(kafka, replicas)
	retry()
	v.endVisit()
}

func visitorDuringARestart(d *deployment) {
	retry := d.park()
	v := d.newVisitor()
	d.restartParked(func() {
		v.pods.Start(kafka)
		d.await("the visitor is joining", func(a *lab.Attempt) {
			pods, _ := d.membersOnKafka(a)
			require.Positive(a, pods)
		})
	})
	v.awaitWork()
	retry()
	v.endVisit()
}

// readerOfAParkedGroup lets a consumer of the same topic come and go at Kafka.
func readerOfAParkedGroup(d *deployment) {
	retry := d.park()
	assertStayed := d.awaitGuardedNow()
	options := []kgo.Opt{kgo.ConsumerGroup(d.group), kgo.ConsumeTopics(d.Topic)}
	if d.app.protocol == consumer {
		options = append(options, kgo.ServerSideBalancer())
	}
	reader := d.Producer(options...)
	d.awaitReason("waits at Kafka.*parked keys")
	require.Positive(d.T, d.Metric("coordinatord_groups_contested"))
	d.awaitMirrored(1)
	reader.Close()
	d.await("the reader is forgotten", func(a *lab.Attempt) { require.Empty(a, d.describe(a).Reason) })
	assertStayed()
	d.restartParked(func() {})
	retry()
	d.roll(kafka)
}
