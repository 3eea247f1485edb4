package e2e

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

// The stored group keeps such a member until its next generation, and none begins while the gateways hold the joins.
func TestAReturnDoesNotWaitForAMemberThatHasGone(t *testing.T) {
	t.Parallel()
	for how, session := range map[string]time.Duration{"expired": 10 * time.Second, "left": 5 * time.Minute} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			_, d, kafka, daemon := bothSides(t)
			kafka.commit("g", "t", 3)
			brisk, patient := kgo.HeartbeatInterval(200*time.Millisecond), kgo.RebalanceTimeout(5*time.Minute)
			join := func(addr string, opts ...kgo.Opt) *kgo.Client {
				return kafkaClient(t, addr, append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), brisk, patient)...)
			}
			live, record := daemon.join("g", brisk, patient, kgo.InstanceID("live"))
			require.NoError(t, live.CommitRecords(testContext(t), record))
			stopped := join(d.Bootstrap, kgo.InstanceID("stopped"), kgo.SessionTimeout(session))
			lab.Await(t, func(a *lab.Attempt) {
				described, err := daemon.DescribeGroups(testContext(t), "g")
				require.NoError(a, err)
				require.Len(a, described["g"].Members, 2)
				require.Equal(a, "Stable", described["g"].State)
			})
			stopped.Close()

			join(kafka.addr)
			if how == "left" {
				d.awaitDescribed("g", `"phase": ?"returning"`)
				_, err := daemon.LeaveGroup(testContext(t), kadm.LeaveGroup("g").InstanceIDs("stopped"))
				require.NoError(t, err)
			}
			d.awaitDescribed("g", `"home": ?"kafka"`)
			require.EqualValues(t, 4, kafka.offset("g"))
		})
	}
}
