package e2e

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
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

// Kafka Streams stops without leaving. Its reset tool then removes the members of Kafka's group, and with them the guard member.
func TestCommitsOnKafkaCountBesideMembersThatHaveStopped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		interval      string
		runs          bool
		onKafka, want int64
	}{
		"a rollback":              {"20ms", false, 9, 9},
		"a reset":                 {"20ms", false, 2, 2},
		"a reset before a patrol": {"1s", false, 2, 2},
		"a member that runs":      {"20ms", true, 9, 5},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, d, kafka, daemon := bothSides(t, "--mirror-interval", c.interval, noInitialDelay)
			daemon.commit("g", "t", 5)
			kafka.await("g", 5)
			ctx, client := testContext(t), seed{kafkaClient(t, d.Bootstrap)}
			join := func(memberID string) *kmsg.JoinGroupResponse {
				resp, err := (&kmsg.JoinGroupRequest{
					Group: "g", MemberID: memberID, SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000, ProtocolType: "consumer",
					Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "stream", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}).AppendTo(nil)}},
				}).RequestWith(ctx, client)
				require.NoError(t, err)
				return resp
			}
			old := join(join("").MemberID)
			req := kmsg.SyncGroupRequest{Group: "g", MemberID: old.MemberID, Generation: old.Generation, ProtocolType: old.ProtocolType, Protocol: old.Protocol}
			synced, err := req.RequestWith(ctx, client)
			require.NoError(t, err)
			require.Zero(t, synced.ErrorCode)

			described, err := kafka.DescribeGroups(ctx, "g")
			require.NoError(t, err)
			require.Len(t, described["g"].Members, 1)
			leave := kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: described["g"].Members[0].MemberID}}}
			_, err = leave.RequestWith(ctx, kafkaClient(t, kafka.addr))
			require.NoError(t, err)
			kafka.commit("g", "t", c.onKafka)
			d.awaitDescribed("g", "its instances may have stopped") // at the guard member's next heartbeat
			if c.runs {
				lab.Await(t, func(a *lab.Attempt) {
					_, err := (&kmsg.HeartbeatRequest{Group: "g", MemberID: old.MemberID, Generation: old.Generation}).RequestWith(ctx, client)
					require.NoError(a, err)
					require.Equal(a, kerr.MemberIDRequired.Code, join("").ErrorCode)
				})
				require.Equal(t, c.want, daemon.offset("g"))
				return
			}
			lab.Pause(ctx, time.Second) // for a patrol to do harm
			require.Equal(t, kerr.CoordinatorLoadInProgress.Code, join("").ErrorCode, "a newcomer would begin at the old offset")
			_, err = (&kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: old.MemberID}}}).RequestWith(ctx, client)
			require.NoError(t, err)
			require.Equal(t, c.want, begins(d, "g"))
		})
	}
}
