package coordinator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestOnlyMembersOfGroupsWithLanesSwitchedOnAreLaneSubscribers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t)
		var member lane.Client // the members of makeRangeGroup have no client id
		billing, audit := lane.Subscriber{Group: "billing", Topics: []string{"orders"}}, lane.Subscriber{Group: "audit", Topics: []string{"other"}}
		w.makeRangeGroup("billing", 1, billing.Topics, billing.Topics)
		require.Nil(t, w.loop.LaneSubscribers(member))

		w.apply(image.NewLaneSwitch("billing", lane.Switch{Mode: lane.On}))
		w.apply(image.NewLaneSwitch("audit", lane.Switch{Mode: lane.On}))
		w.makeRangeGroup("audit", 1, audit.Topics)
		before := w.loop.LaneSubscribers(member)
		require.Nil(t, w.loop.LaneSubscribers(lane.Client{ID: "stranger"}))

		w.apply(image.NewLaneSwitch("billing", lane.Switch{Mode: lane.Off}))
		require.Equal(t, []lane.Subscriber{audit}, w.loop.LaneSubscribers(member))
		require.Equal(t, []lane.Subscriber{billing, audit}, before, "a result never changes")
		w.apply(image.NewLaneSwitch("audit", lane.Switch{Mode: lane.Off}))
		require.Nil(t, w.loop.LaneSubscribers(member))
	})
}
