package e2e

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/test/lab"
)

// The group has no guard member, like one of Kafka Streams, and the restarted daemon still has its member.
func TestCommitsOnKafkaDuringAnOutageCountUnlessTheMembersStillRun(t *testing.T) {
	t.Parallel()
	for runs, want := range map[bool]int64{false: 9, true: 5} {
		_, d, kafka, daemon := bothSides(t, "--mirror-offsets=false", "--mirror-interval", "20ms", noInitialDelay)
		daemon.commit("g", "t", 5)
		client := kafkaClient(t, d.Bootstrap)
		old := joinOnce(t, client, "g", joinOnce(t, client, "g", "").MemberID)
		req := kmsg.SyncGroupRequest{Group: "g", MemberID: old.MemberID, Generation: old.Generation, ProtocolType: old.ProtocolType, Protocol: old.Protocol}
		synced, err := req.RequestWith(testContext(t), seed{client})
		require.NoError(t, err)
		require.Zero(t, synced.ErrorCode)
		d.Kill()
		kafka.commit("g", "t", 9)
		d.launch().serving()

		client = kafkaClient(t, d.Bootstrap)
		require.Equal(t, kerr.CoordinatorLoadInProgress.Code, joinOnce(t, client, "g", "").ErrorCode, "a newcomer would begin at the old offset")
		if runs {
			_, err = (&kmsg.HeartbeatRequest{Group: "g", MemberID: old.MemberID, Generation: old.Generation}).RequestWith(testContext(t), seed{client})
			require.NoError(t, err)
			visitor, _ := kafka.join("g")
			d.awaitMetric("groups_on_both_sides 1") // a patrol has run
			visitor.Close()
		} else {
			lab.Pause(testContext(t), time.Second) // for a patrol to do harm
		}
		_, err = (&kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: old.MemberID}}}).RequestWith(testContext(t), seed{client})
		require.NoError(t, err)
		require.Equal(t, want, begins(d, "g"))
	}
}
