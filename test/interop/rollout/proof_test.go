package rollout

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The daemon's user may read all topics. It may describe the groups of some rows, and has no ACL on the others. The pods reset to the
// log end, so a group that misses Kafka's offsets skips its backlog.
func TestWithoutAProof(t *testing.T) {
	runRows(t, func(t *testing.T) testbed.Options {
		cluster, authority := testbed.StartSecured(t, kafkaOptions(1), daemonUser, podUser)
		for _, acls := range []*kadm.ACLBuilder{
			kadm.NewACLs().Allow("User:" + podUser).Groups("unproved-").Operations(kadm.OpRead),
			kadm.NewACLs().Allow("User:"+daemonUser, "User:"+podUser).Topics("t", "p").Operations(kadm.OpRead),
			kadm.NewACLs().Allow("User:" + daemonUser).Groups("unproved-described").Operations(kadm.OpDescribe),
		} {
			testbed.CreateACLs(t, cluster, acls)
		}
		return testbed.Options{Kafka: cluster, User: testbed.SuperUser, DaemonUser: daemonUser, Authority: authority}
	}, []row{
		{story: "unproved-stopped", app: plain(franz, eager), play: movesWithAStop},
		{story: "unproved-stopped", app: plain(java, consumer), play: movesWithAStop},
		{story: "unproved-rolling", app: plain(franz, consumer), play: rollsBeforeTheGrant},
		{story: "unproved-rolling", app: plain(librdkafka, cooperative), play: rollsBeforeTheGrant},
		{story: "unproved-described", app: plain(franz, eager), play: beginsAndGoesBack},
	})
}

// restart stops all pods, and starts new ones on a side. The feed has left a backlog meanwhile.
func (d *deployment) restart(s side) {
	for len(d.pods.Running) > 0 {
		d.awaitStableOnKafka()
		d.awaitAssigned()
		d.awaitProgress()
		d.stop(d.pods.Running[0])
	}
	d.scale(s, replicas)
}

func movesWithAStop(d *deployment) {
	d.begin(kafka)
	d.restart(daemon)
	require.Empty(d.T, d.skipped(), "skipped records")
	d.awaitsGrant()
}

func rollsBeforeTheGrant(d *deployment) {
	d.begin(kafka)
	d.roll(daemon)
	require.Empty(d.T, d.doubleOwners(), "a partition had an owner on both sides")
	d.awaitsGrant()
}

func beginsAndGoesBack(d *deployment) {
	d.begin(daemon)
	d.restart(kafka)
	require.Empty(d.T, d.skipped(), "skipped records")
}

// skipped returns the records that the pods have passed without handling them.
func (d *deployment) skipped() (lost []string) {
	for _, r := range d.verdict().Lost {
		d.mu.Lock()
		if r.Offset < d.progress[r.Partition].reached {
			lost = append(lost, fmt.Sprint(r.Partition, "@", r.Offset))
		}
		d.mu.Unlock()
	}
	return lost
}

// awaitsGrant expects the group at Kafka until the daemon's user may read it.
func (d *deployment) awaitsGrant() {
	missing := "lacks READ on the group " + d.group
	d.awaitHome(kafka)
	d.awaitDescription(missing)
	out, err := d.Cmd("lanes", "enable", d.group).CombinedOutput()
	require.Error(d.T, err)
	require.Contains(d.T, string(out), missing)
	testbed.Allow(d.T, d.Kafka, daemonUser, kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup, d.group)
	d.awaitHome(daemon)
	d.awaitWork()
}
