package rollout

import (
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The daemon's user may describe the rows' groups and topics, and read the groups of the rows that lack a topic.
func TestWithoutTheRightsOfTheMirror(t *testing.T) {
	runRows(t, func(t *testing.T) testbed.Options {
		cluster, authority := testbed.StartSecured(t, kafkaOptions(1), daemonUser, podUser)
		for _, acls := range []*kadm.ACLBuilder{
			kadm.NewACLs().Allow("User:"+podUser).Groups("unreadable-").Topics("t", "p").Operations(kadm.OpRead),
			kadm.NewACLs().Allow("User:"+daemonUser).Groups("unreadable-").Topics("t", "p").Operations(kadm.OpDescribe),
			kadm.NewACLs().Allow("User:" + daemonUser).Groups("unreadable-topic").Operations(kadm.OpRead),
		} {
			testbed.CreateACLs(t, cluster, acls)
		}
		return testbed.Options{Kafka: cluster, User: testbed.SuperUser, DaemonUser: daemonUser, Authority: authority}
	}, []row{
		{story: "unreadable-group", app: plain(franz, eager), args: unproved, play: visitorOfAnUnmirroredGroup},
		{story: "unreadable-topic", app: plain(franz, eager), args: unproved, play: visitorOfAnUnmirroredGroup},
		{story: "unreadable-topic-new", app: plain(franz, consumer), play: newGroupOfAnUnreadableTopic},
		{story: "unreadable-revoked", app: plain(franz, eager), play: revokedWhileItRuns},
		{story: "unreadable-revoked", app: plain(franz, consumer), play: revokedWhileItRuns},
	})
}

// unproved makes the daemon store a group without its proof, as v0.5.0 did.
var unproved = []string{"--adopt-offsets=false"}

func (d *deployment) allowDaemon(kind kmsg.ACLResourceType, name string) {
	testbed.Allow(d.T, d.Kafka, daemonUser, kmsg.ACLOperationRead, kind, name)
}

func newGroupOfAnUnreadableTopic(d *deployment) {
	d.begin(daemon)
	d.awaitHome(kafka)
	d.awaitDescription("lacks READ on the topic " + d.Topic)
	d.allowDaemon(kmsg.ACLResourceTypeTopic, d.Topic)
	d.awaitHome(daemon)
	d.awaitWork()
}

func revokedWhileItRuns(d *deployment) {
	d.allowDaemon(kmsg.ACLResourceTypeTopic, d.Topic)
	d.allowDaemon(kmsg.ACLResourceTypeGroup, d.group)
	d.begin(daemon)
	d.awaitHome(daemon)
	granted := kadm.NewACLs().Allow("User:" + daemonUser).AllowHosts().Groups(d.group).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	_, err := d.Admin().DeleteACLs(d.T.Context(), granted)
	require.NoError(d.T, err)
	d.awaitDescription("unguarded")
	d.awaitDescription("lacks READ on the group " + d.group)
	d.awaitWork()
	d.allowDaemon(kmsg.ACLResourceTypeGroup, d.group)
	d.await("the group is guarded again", func(a *lab.Attempt) { require.Equal(a, "guarded", d.describe(a).Phase) })
	d.awaitWork()
}

// visitorOfAnUnmirroredGroup has a consumer at Kafka that finds no offsets there, and begins at the end. The stored group must not resume
// at its commits, even once the ACLs are granted.
func visitorOfAnUnmirroredGroup(d *deployment) {
	d.begin(daemon)
	node := d.Daemons.Nodes[0]
	end := d.outage("the daemon restarts with its defaults")
	d.killNode(node)
	node.Args = slices.DeleteFunc(node.Args, func(arg string) bool { return slices.Contains(unproved, arg) })
	d.restartNodes()
	d.awaitWork()
	end()
	d.awaitDescription("the daemon's user lacks READ")
	visitor := d.Producer(kgo.ConsumerGroup(d.group), kgo.ConsumeTopics(d.Topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	d.await("the visitor reads", func(a *lab.Attempt) {
		require.NotEmpty(a, visitor.PollFetches(nil).Records()) //nolint:staticcheck // Without a context it does not wait.
	})
	require.NoError(d.T, visitor.CommitUncommittedOffsets(d.T.Context()))
	d.awaitDescription("both-sides")
	d.allowDaemon(kmsg.ACLResourceTypeGroup, d.group)
	d.allowDaemon(kmsg.ACLResourceTypeTopic, d.Topic)
	lab.Pause(d.T.Context(), takeoverLimit/2)
	require.Zero(d.T, d.logged("returning"), "returns")
	d.awaitDescription("both-sides")
	visitor.Close()
	d.awaitWork()
}
