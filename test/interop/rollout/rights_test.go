package rollout

import (
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The daemon's user may read no topic, and only the second row's group.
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
		{story: "unreadable-group", app: plain(franz, eager), play: visitorOfAnUnmirroredGroup},
		{story: "unreadable-topic", app: plain(franz, eager), play: visitorOfAnUnmirroredGroup},
	})
}

// visitorOfAnUnmirroredGroup has a consumer at Kafka that finds no offsets there, and begins at the end.
func visitorOfAnUnmirroredGroup(d *deployment) {
	d.begin(daemon)
	d.awaitDescription("AUTHORIZATION_FAILED")
	visitor := d.Producer(kgo.ConsumerGroup(d.group), kgo.ConsumeTopics(d.Topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	d.await("the visitor reads", func(a *lab.Attempt) {
		require.NotEmpty(a, visitor.PollFetches(nil).Records()) //nolint:staticcheck // Without a context it does not wait.
	})
	require.NoError(d.T, visitor.CommitUncommittedOffsets(d.T.Context()))
	lab.Pause(d.T.Context(), takeoverLimit/2)
	require.Zero(d.T, d.logged("returning"), "returns")
	d.awaitDescription("both-sides")
	visitor.Close()
	d.awaitWork()
}
