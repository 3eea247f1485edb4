package homes

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestAJoinIsNeverAdmittedToAnEmptyGroupThatThenCloses(t *testing.T) {
	for name, joinsFirst := range map[string]bool{"after the decision": true, "during the write": false} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				l, ctx := newBusyLeader(t), t.Context()
				r := &runner{Driver: l.Driver, group: "g", wake: make(chan struct{}, 1)}
				l.term = ctx
				l.runners[r.group] = r
				guarded := home.Record{}.Successor(home.Guarded, time.Now().UnixMilli())
				require.NoError(t, r.store(ctx, r.group, home.Record{}, guarded, ""))
				view := &handover.View{Record: l.loop.Home(r.group)}
				closing := &handover.Action{Op: handover.Store, Record: view.Record.Successor(home.Returning, time.Now().UnixMilli())}

				join := func() bool { return l.admitJoin(r.group, &kmsg.JoinGroupRequest{Group: r.group}) == image.None }
				admitted := joinsFirst && join()
				l.log.hold(true)
				var closed sync.WaitGroup
				closed.Go(func() { r.performUnlessJoined(ctx, view, closing) })
				synctest.Wait() // the record is proposed, if at all
				admitted = admitted || join()
				l.log.hold(false)
				closed.Wait()

				require.Equal(t, joinsFirst, admitted)
				require.Equal(t, !joinsFirst, l.loop.Home(r.group).Phase == home.Returning)
			})
		})
	}
}

// A gateway that knows of a hand-over postpones a joining heartbeat. One that it passed a moment earlier gets the same response.
func TestAJoinThatMeetsAHandOverIsPostponed(t *testing.T) {
	for phase, want := range map[home.Phase]image.Code{
		home.Guarded:   image.CoordinatorLoadInProgress, // the record of the return is being stored
		home.Returning: image.CoordinatorLoadInProgress,
		home.OnKafka:   image.NotCoordinator,
	} {
		bubble.Run(t, func(t *testing.T) {
			l, ctx := newBusyLeader(t), t.Context()
			l.term = ctx
			l.runners["g"] = &runner{Driver: l.Driver, group: "g", wake: make(chan struct{}, 1), closing: phase == home.Guarded}
			l.enter(phase)
			require.Equal(t, phase, l.loop.Home("g").Phase)
			require.Equal(t, want, l.Admit(ctx, fullHeartbeat(0)), phase)
			require.Equal(t, want, l.Admit(ctx, &kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: "m"}), phase)
			require.Equal(t, image.NotCoordinator, l.Admit(ctx, &kmsg.JoinGroupRequest{Group: "g", ProtocolType: "consumer"}), "a classic join")
			if phase != home.Guarded {
				require.Equal(t, image.NotCoordinator, l.Admit(ctx, fullHeartbeat(3)), "a member")
			}
		})
	}
}
