package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

func TestASwitchWithoutOptionsKeepsItsMeaning(t *testing.T) {
	const sink = "connect-sink"
	w := newLaneWorld(t)
	enable := func(o lane.Options) image.Code {
		req := w.Request("lanes")
		w.do(event.SetLanes{Req: req, Group: sink, Mode: lane.On, Options: &o})
		return w.replies[req].(event.SetLanesResult).Code
	}
	stored := func() *image.LaneSwitch { return image.NewLaneSwitch(sink, w.Leader.Image().LaneSwitch(sink)) }
	mode := func() lane.Mode {
		req := w.Request("check")
		w.do(event.CheckLanes{Req: req, Group: sink})
		return w.replies[req].(event.CheckLanesResult).Lanes.Mode
	}

	w.Land(event.Proposal{Record: &image.LaneSwitch{Group: sink, Mode: lane.On}})
	require.Equal(t, lane.On, mode(), "a switch of v0.3.0 keeps its meaning")
	enable(lane.Options{})
	require.Equal(t, lane.NoMerge, mode())
	require.Equal(t, &image.LaneSwitch{Group: sink, Mode: lane.On, Options: &lane.Options{}, V2: true}, stored())
	require.Equal(t, image.InvalidConfig, enable(lane.Options{DeadLetterTopics: []string{"b", "a"}}))
}
