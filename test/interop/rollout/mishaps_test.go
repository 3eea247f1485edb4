package rollout

import (
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func plain(library, protocol string) application {
	return application{library: library, protocol: protocol}
}

func TestMishaps(t *testing.T) {
	runRows(t, oneBroker, []row{
		{story: "cut-off", app: plain(librdkafka, cooperative), prepare: behindProxy, play: cutOff},
		{story: "cut-off", app: plain(franz, consumer), prepare: behindProxy, play: cutOff},
		{story: "streams", app: plain(streams, cooperative), play: staysUntilEmpty},
		{story: "halfway", app: plain(librdkafka, eager), play: halfway},
		{story: "flapping", app: plain(franz, eager), play: flapping},
		{story: "flapping", app: plain(librdkafka, cooperative), play: flapping},
		{story: "flapping", app: plain(librdkafka, consumer), play: flapping},
		{story: "canary", app: plain(franz, cooperative), play: canaries},
		{story: "recreate", app: plain(librdkafka, eager), play: recreate},
		{story: "recreate", app: plain(franz, consumer), play: recreate},
		{story: "mirrored", app: plain(librdkafka, cooperative), args: []string{"--mirror-offsets"}, play: beginsOnDaemon},
		{story: "daemons-lost", app: plain(franz, cooperative), daemons: 1, play: daemonsLost},
		{story: "no-quorum", app: plain(franz, eager), daemons: 3, args: []string{"--coordinate-groups=other"}, play: noQuorum},
		{story: "quiet-partition", app: plain(librdkafka, cooperative), play: firstRecordsInTakeover},
		{story: "quiet-partition", app: plain(franz, consumer), play: firstRecordsInTakeover},
		{story: "quiet-partition", app: plain(java, cooperative), play: firstRecordsInTakeover},
		{story: "unread-partition", app: application{library: franz, protocol: cooperative, earliest: true}, play: unreadPartition},
	})
}

// staysOnKafka requires that no takeover happens or disturbs the pods, for as long as one may take.
func (d *deployment) staysOnKafka() {
	before := d.held()
	for end := time.Now().Add(takeoverLimit); time.Now().Before(end); time.Sleep(time.Second) {
		d.requireHome(d.T, kafka)
	}
	require.True(d.T, slices.Equal(before, d.held()), "the group has rebalanced")
	d.awaitWork()
}

// outage excuses the repeats of records whose commits a fault may have prevented, until end is called.
func (d *deployment) outage(fault string) (end func()) {
	d.Step("%s", fault)
	i := len(d.outages)
	d.outages = append(d.outages, oracle.Span{From: testbed.Now(), To: open})
	return func() { d.outages[i].To = testbed.Now() }
}

func halfway(d *deployment) {
	d.begin(kafka)
	d.replace(daemon)
	d.staysOnKafka()
	d.replace(daemon)
	d.awaitTakeover()
}

// flapping has a pod on Kafka come back ever later: before, in and after the takeover.
func flapping(d *deployment) {
	d.begin(kafka)
	d.roll(daemon)
	for _, seconds := range []time.Duration{0, 2, 4, 6, 9} {
		d.scale(kafka, replicas+1)
		d.stop(d.pods.Running[replicas])
		time.Sleep(seconds * time.Second)
	}
	d.awaitTakeover()
}

// canaries tries one pod on the other side, from each home.
func canaries(d *deployment) {
	canary := func(s side) {
		d.scale(s, replicas+1)
		d.awaitHome(kafka)
		d.stop(d.pods.Running[replicas])
		d.awaitWork()
	}
	d.begin(kafka)
	canary(daemon)
	d.rollToDaemon()
	var reset kadm.Offsets
	reset.AddOffset(d.Topic, 0, 1e6, -1)
	require.ErrorIs(d.T, d.Admin().CommitAllOffsets(d.T.Context(), d.group, reset), kerr.UnknownMemberID, "Kafka must refuse to reset a running group")
	canary(kafka)
	d.awaitTakeover()
}

func (d *deployment) stopAll() {
	for len(d.pods.Running) > 1 {
		d.scale(kafka, len(d.pods.Running)-1)
	}
	d.stop(d.pods.Running[0])
}

// recreate starts the new pods as soon as the last old one has exited.
func recreate(d *deployment) {
	d.begin(kafka)
	for _, s := range []side{daemon, kafka, daemon} {
		d.stopAll()
		d.scale(s, replicas)
		d.awaitHome(s)
	}
	d.stopAll()
	d.awaitHome(kafka) // the guard leaves an empty group
	d.scale(kafka, replicas)
}

func beginsOnDaemon(d *deployment) {
	d.begin(daemon)
	d.awaitHome(daemon)
	d.roll(kafka)
	d.rollToDaemon()
}

// daemonsLost goes back to Kafka without the daemons, which later return with outdated offsets.
func daemonsLost(d *deployment) {
	d.begin(kafka)
	d.rollToDaemon()
	d.Daemons.Kill()
	for _, p := range d.pods.Running {
		d.kill(p)
	}
	d.scale(kafka, replicas)
	require.NoError(d.T, d.Daemons.Start(d.T.Context()))
	d.rollToDaemon()
}

func behindProxy(t *testing.T, d *deployment, o *testbed.Options) {
	d.proxy = testbed.StartProxy(t)
	options := kafkaOptions(1)
	options.Listeners = []realkafka.Listener{d.proxy.Listener}
	o.Kafka = testbed.StartKafka(t, options)
	o.Via = d.proxy.Listener.Advertised
}

// cutOff lets the guard's session expire, so that Kafka gives all partitions to a pod of its own. The other pods cannot fetch
// meanwhile, and are stopped once the daemon sees that pod.
func cutOff(d *deployment) {
	d.begin(kafka)
	d.rollToDaemon()
	end := d.outage("the daemon is cut off from Kafka")
	d.proxy.SetCut(true)
	p := d.pods.Start(kafka)
	d.await("the pod on Kafka has passed the others", func(a *lab.Attempt) { require.Greater(a, p.Work(), int64(2*partitions*backlog)) })
	d.reconnected = testbed.Now()
	d.proxy.SetCut(false)
	d.awaitHome(kafka)
	d.awaitWork()
	end()
	d.stop(p)
	d.awaitTakeover()
}

// noQuorum deploys a group that the daemons do not take, while only one of three runs.
func noQuorum(d *deployment) {
	d.begin(kafka)
	d.roll(daemon)
	d.staysOnKafka()
	leader := d.leader()
	end := d.outage("the quorum is lost")
	d.Daemons.Kill(leader, d.Daemons.Others(leader)[0])
	d.replace(daemon)
	end()
	d.replace(daemon)
	d.awaitHome(kafka)
}

func (d *deployment) leader() *lab.Node {
	leader, err := d.Daemons.Leader(d.T.Context())
	require.NoError(d.T, err)
	return leader
}

func staysUntilEmpty(d *deployment) {
	d.CreateTopic(d.Topic+"-counts", testbed.Topic{})
	d.begin(kafka)
	d.roll(daemon)
	d.staysOnKafka()
	d.stopAll()
	requireNoPods := func(a *lab.Attempt) {
		pods, _ := d.membersOnKafka(a)
		require.Zero(a, pods)
	}
	d.await("Kafka's group is empty", requireNoPods)
	d.scale(daemon, 1)
	d.await("the group runs on the daemon", requireNoPods)
}

// firstRecordsInTakeover writes the first records of partitions just when the takeover has revoked them. On Kafka their owners would
// have kept them, with their positions.
func firstRecordsInTakeover(d *deployment) {
	for _, s := range []side{kafka, daemon, daemon} {
		d.pods.Start(s)
		d.awaitAssigned()
	}
	time.Sleep(5 * time.Second) // the drivers do not tell when they have found the log's end
	kept := slices.DeleteFunc(d.held(), func(t tenure) bool { return t.pod.Side == kafka })
	d.stop(d.pods.Running[0])
	for deadline := time.Now().Add(*patience); len(kept) > 0; time.Sleep(time.Millisecond) {
		require.True(d.T, time.Now().Before(deadline), "no takeover revokes the partitions")
		if i := slices.IndexFunc(kept, func(t tenure) bool { return !slices.Contains(d.held(), t) }); i >= 0 {
			d.fill(kept[i].number, backlog)
			kept = slices.Delete(kept, i, i+1)
		}
	}
	d.awaitHome(daemon)
}

// unreadPartition is taken over while a partition has a backlog that no pod has come to.
func unreadPartition(d *deployment) {
	for _, s := range []side{kafka, daemon} {
		d.pods.Start(s)
		d.awaitAssigned()
	}
	d.stop(d.pods.Running[0])
	d.awaitAssigned()
	for p := range int32(partitions) {
		d.fill(p, int64(takeoverLimit/handlerTime)/(partitions-1))
	}
	d.awaitHome(daemon)
	require.NotEmpty(d.T, d.unreadAtRevocation(), "the pod has come to all partitions")
	d.pods.Start(daemon)
}
