package rollout

import (
	"fmt"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestGuardMembers(t *testing.T) {
	proxies := make(chan *testbed.Proxy, 2)
	slow := func(_ *testing.T, d *deployment, o *testbed.Options) {
		d.proxy = <-proxies
		o.Via = d.proxy.Listener.Advertised
	}
	exact := application{library: librdkafka, protocol: eager, transactional: true}
	runRows(t, func(t *testing.T) testbed.Options {
		options := kafkaOptions(1)
		options.Properties["group.initial.rebalance.delay.ms"] = "3000"
		for i := range cap(proxies) {
			proxy := testbed.StartProxy(t)
			proxy.Listener.Name += fmt.Sprint(i)
			options.Listeners = append(options.Listeners, proxy.Listener)
			proxies <- proxy
		}
		return testbed.Options{Kafka: testbed.StartKafka(t, options)}
	}, []row{
		{story: "slow-election", app: plain(franz, cooperative), daemons: 3, prepare: slow, play: slowElection},
		{story: "slow-election", app: exact, daemons: 3, prepare: slow, play: slowElection},
		{story: "stale-daemon", app: plain(franz, eager), daemons: 3, play: staleDaemon},
		{story: "second-installation", app: plain(librdkafka, cooperative), daemons: 1, play: secondInstallation},
		{story: "second-installation", app: plain(franz, consumer), daemons: 1, play: secondInstallation},
		{story: "shorter-session", app: plain(franz, eager), play: shorterSession},
		{story: "reset-in-lapse", app: plain(franz, eager), play: resetInLapse},
		{story: "new-group", app: plain(franz, eager), args: []string{"--mirror-offsets", "--group.initial.rebalance.delay.ms=0"}, play: guardedFromTheStart},
		{story: "new-service", app: plain(librdkafka, cooperative), play: newService},
	})
}

// arrive runs a group from Kafka on the daemon. The result fails the row if the group has begun a return since.
func (d *deployment) arrive() (assertStayed func()) {
	d.begin(kafka)
	d.roll(daemon)
	return d.awaitGuarded()
}

func (d *deployment) awaitGuarded() (assertStayed func()) {
	d.await("the group is guarded", func(a *lab.Attempt) { require.Equal(a, "guarded", d.describe(a).Phase) })
	d.awaitWork()
	since := testbed.Now()
	return func() {
		for _, e := range d.DaemonEvents(d.group) {
			if e.At > since {
				assert.NotContains(d.T, e.Text, `"phase": "returning"`)
			}
		}
	}
}

func slowElection(d *deployment) {
	assertStayed := d.arrive()
	end := d.outage("the broker is slow")
	d.proxy.SetDelay(1200 * time.Millisecond)
	time.Sleep(25 * time.Second)
	leader := d.leader()
	d.killNode(leader)
	require.NoError(d.T, leader.Start(d.T.Context()))
	time.Sleep(15 * time.Second)
	since := testbed.Now()
	time.Sleep(time.Minute)
	idle := d.idlePartitions(since)
	end()
	d.proxy.SetDelay(0)
	d.awaitGuarded()
	if !d.app.transactional { // that driver starts over after a call of 10 s, so only its output is judged
		assert.Less(d.T, len(idle), partitions, "the group has stood still")
		assertStayed()
	}
}

// staleDaemon restarts a daemon that has missed the takeover, after Raft's replication to it has backed off.
func staleDaemon(d *deployment) {
	d.begin(kafka)
	d.replace(daemon)
	stale := d.Daemons.Others(d.leader())[0]
	end := d.outage("a daemon stops")
	require.NoError(d.T, stale.Stop())
	due := time.After(44 * time.Second)
	d.replace(daemon)
	assertStayed := d.awaitGuarded()
	end()
	<-due
	require.NoError(d.T, stale.Start(d.T.Context()))
	broker := testbed.NewClient(d.T, d.Daemons.Addrs()[stale.ID-1]).SeedBrokers()[0]
	d.pods.Start(daemon)
	d.await("the daemon describes the group", func(a *lab.Attempt) {
		resp, err := (&kmsg.DescribeGroupsRequest{Groups: []string{d.group}}).RequestWith(d.T.Context(), broker)
		require.NoError(a, err)
		require.NotEmpty(a, resp.Groups[0].Members)
		assert.NotEqual(d.T, guardmember.ClientID, resp.Groups[0].Members[0].ClientID, "the request went to Kafka")
	})
	d.awaitWork()
	assertStayed()
}

// secondInstallation rolls from one daemon to another that knows nothing of it. The first keeps running.
func secondInstallation(d *deployment) {
	d.arrive()
	d.Bed = d.WithOtherDaemons(testbed.Options{})
	d.roll(daemon)
	assertStayed := d.awaitGuarded()
	guard := d.guardID(d.T)
	time.Sleep(10 * time.Second) // for the first daemon to do harm
	assert.Equal(d.T, guard, d.guardID(d.T))
	assertStayed()
}

// shorterSession comes back with the consumer protocol, whose guard member has the broker's 20 s instead of a classic one's 45 s.
func shorterSession(d *deployment) {
	d.arrive()
	d.roll(kafka)
	d.stopEveryPod()
	d.app.protocol = consumer
	d.command = d.app.install(d.T)
	d.scale(kafka, replicas)
	d.roll(daemon)
	d.awaitGuarded()
	d.guardID(d.T) // it has the members' protocol
}

// guardID requires that the guard member is alone in Kafka's group.
func (d *deployment) guardID(t require.TestingT) string {
	d.requireHome(t, daemon)
	if d.app.protocol == consumer {
		groups, err := d.Admin().DescribeConsumerGroups(d.T.Context(), d.group)
		require.NoError(t, err)
		require.Len(t, groups[d.group].Members, 1)
		return groups[d.group].Members[0].MemberID
	}
	groups, err := d.Admin().DescribeGroups(d.T.Context(), d.group)
	require.NoError(t, err)
	require.Len(t, groups[d.group].Members, 1)
	require.Equal(t, guardmember.ClientID, groups[d.group].Members[0].ClientID)
	return groups[d.group].Members[0].MemberID
}

// resetInLapse removes the guard member, so that Kafka accepts a reset of the running group.
func resetInLapse(d *deployment) {
	const farAhead = 1e6
	assertStayed := d.arrive()
	var reset kadm.Offsets
	reset.AddOffset(d.Topic, 0, farAhead, -1)
	d.await("Kafka has accepted a reset", func(a *lab.Attempt) {
		leave := kmsg.LeaveGroupRequest{Group: d.group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: d.guardID(a)}}}
		_, err := leave.RequestWith(d.T.Context(), d.Direct)
		require.NoError(a, err)
		require.NoError(a, d.Admin().CommitAllOffsets(d.T.Context(), d.group, reset))
	})
	d.await("the mirror has recovered", func(a *lab.Attempt) {
		fetched, err := d.Admin().FetchOffsets(d.T.Context(), d.group)
		require.NoError(a, err)
		require.Less(a, fetched[d.Topic][0].At, int64(farAhead))
	})
	assertStayed()
	d.roll(kafka)
}

// guardedFromTheStart rolls a new group back as soon as it has partitions.
func guardedFromTheStart(d *deployment) {
	d.pods.Start(daemon)
	d.awaitAssigned()
	assert.Equal(d.T, "guarded", d.describe(d.T).Phase)
	d.pods.Start(kafka)
	d.awaitHome(kafka)
	d.awaitAssigned()
}

// newService has never run on Kafka, and rolls there with a backlog.
func newService(d *deployment) {
	d.begin(daemon)
	d.stopFeed()
	for p := range int32(partitions) {
		d.fill(p, 300)
	}
	for range replicas {
		d.pods.Start(kafka)
		d.awaitAssigned()
		d.stop(d.pods.Running[0])
		d.awaitAssigned()
	}
	d.startFeed()
	d.awaitWork()
}
