package homes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func fullHeartbeat(epoch int32, owned ...int32) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", MemberEpoch: epoch, RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{"t"},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{{Partitions: owned}},
	}
}

func (l *busyLeader) enter(phase home.Phase) {
	old := l.loop.Home("g")
	require.NoError(l.t, l.store(l.t.Context(), "g", old, old.Successor(phase, time.Now().UnixMilli()), ""))
}

// newlyElected returns a leader that has not looked for the guard member of the group g yet.
func newlyElected(t *testing.T) *busyLeader {
	t.Helper()
	l := newBusyLeader(t)
	l.enter(home.Guarded)
	time.Sleep(time.Minute) // the outage
	l.Lead(true)
	return l
}

func TestANewLeaderLooksForTheGuardMemberBeforeItGrantsPartitions(t *testing.T) {
	const lookup = time.Second
	requests := map[string]kmsg.Request{
		"sync": &kmsg.SyncGroupRequest{Group: "g", Generation: 3}, "join": fullHeartbeat(0), "emptied member": fullHeartbeat(3),
	}
	findings := map[string]struct {
		apply    func(*busyLeader)
		admitted bool
		wait     time.Duration
	}{
		"members on Kafka": {func(l *busyLeader) { l.enter(home.Returning) }, false, lookup},
		"no members":       {func(l *busyLeader) { l.enter(home.Unguarded) }, true, lookup},
		"no response":      {func(*busyLeader) {}, true, maxGuardWait},
		"the guard member": {func(l *busyLeader) {
			require.NoError(l.t, l.pool.Join(l.t.Context(), "g", kind{}.guardSpec(home.Spec{Consumer: true, Topics: []string{"t"}}), nil))
		}, true, lookup},
	}
	for kind, req := range requests {
		for name, finding := range findings {
			t.Run(kind+"/"+name, func(t *testing.T) {
				bubble.Run(t, func(t *testing.T) {
					l := newlyElected(t)
					began, admitted := time.Now(), make(chan bool, 1)
					go func() { admitted <- l.Admit(t.Context(), req) == image.None }()
					time.Sleep(lookup)
					require.Empty(t, admitted)
					finding.apply(l)
					require.Equal(t, finding.admitted, <-admitted)
					require.WithinDuration(t, began.Add(finding.wait), time.Now(), lookup)
				})
			})
		}
	}
}

func TestANewLeaderDoesNotHoldUpMembersWithPartitions(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l := newlyElected(t)
		began := time.Now()
		require.Equal(t, image.None, l.Admit(t.Context(), fullHeartbeat(3, 0)))
		require.Equal(t, image.None, l.Admit(t.Context(), &kmsg.HeartbeatRequest{Group: "g", Generation: 3}))
		require.Equal(t, image.None, l.Admit(t.Context(), &kmsg.OffsetCommitRequest{Group: "g", Generation: 3}))
		require.Zero(t, time.Since(began))
	})
}

func TestAGatewayThatHasNotSeenAnUnguardedReturnGetsNoAssignment(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l := newlyElected(t)
		l.enter(home.Returning)
		require.Equal(t, image.NotCoordinator, l.Admit(t.Context(), fullHeartbeat(3)))

		acknowledgement := fullHeartbeat(3)
		acknowledgement.RebalanceTimeoutMillis = -1
		require.Equal(t, image.None, l.Admit(t.Context(), acknowledgement))

		time.Sleep(time.Second)
		require.Equal(t, image.None, l.Admit(t.Context(), fullHeartbeat(3)), "the gateway needs the response to note the revocation")
	})
}
