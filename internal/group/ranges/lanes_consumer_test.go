package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// revokingWorld has two members of the consumer protocol. The first has to give up the partition for its split.
func revokingWorld(t *testing.T) (w *laneWorld, a, b *grouptest.Consumer) {
	t.Helper()
	w = newLaneWorld(t)
	w.run(10 * time.Second)
	w.rate = 0
	a, b = w.consumer("a"), w.consumer("b")
	a.Join("e=2 t[0]")
	require.Equal(t, image.None, a.Commit(2, 0))
	req := b.Send(grouptest.Epoch(event.EpochJoin), grouptest.Full())
	w.run(3 * time.Second)
	b.Hear(req)
	return w, a, b
}

func TestAConsumerProtocolMemberThatDoesNotRevokeIsFenced(t *testing.T) {
	for name, tc := range map[string]struct {
		report          []grouptest.Field
		election, stays bool
	}{
		"it keeps the partition": {report: []grouptest.Field{grouptest.Owns(0)}},
		"it never reports":       {},
		"across an election":     {election: true},
		"it revokes":             {report: []grouptest.Field{grouptest.Owns()}, stays: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, a, b := revokingWorld(t)
			for i := range 150 {
				fromA, fromB := a.Send(tc.report...), b.Send()
				w.run(4 * time.Second)
				a.Hear(fromA)
				b.Hear(fromB)
				if i == 2 {
					require.Len(t, w.image().Members, 2, "before the rebalance timeout")
				}
				if i == 2 && tc.election {
					w.Failover(true)
				}
			}
			require.GreaterOrEqual(t, w.image().MemberIndex("b"), 0)
			require.Equal(t, tc.stays, w.image().MemberIndex("a") >= 0, w.picture())
		})
	}
}

func TestCommitsAloneKeepNoConsumerProtocolMember(t *testing.T) {
	w, a, _ := revokingWorld(t)
	require.Equal(t, image.StaleMemberEpoch, a.Commit(9, 0))
	for range 20 {
		a.Commit(2, 0)
		w.run(5 * time.Second)
	}
	require.Empty(t, w.image().Members)
}
