package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// enable is a plain lanes enable, whose operator has last seen a mode that another one may have changed since.
func (w *rangeWorld) enable(seen lane.Mode) lane.Switch {
	w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: seen, Keep: lane.OptionFields | lane.FieldNoMerge})
	return w.Leader.Image().LaneSwitch(w.group)
}

func TestTheLeaderKeepsTheChoiceOfAnotherOperator(t *testing.T) {
	w := newLaneWorld(t)
	w.setMode(lane.NoMerge)
	require.Equal(t, lane.Switch{Mode: lane.NoMerge}, w.enable(lane.On))
	w.setMode(lane.Off)
	require.Equal(t, lane.Switch{Mode: lane.NoMerge}, w.enable(lane.On))
	w.setMode(lane.On)
	require.Equal(t, lane.Switch{Mode: lane.On}, w.enable(lane.NoMerge))
}

func TestNoMergeOutlastsTheModeOffOnlyIfAllDaemonsKnowTheRecord(t *testing.T) {
	var common version.Version
	w := newLaneWorld(t, func(c *group.Config) { c.ClusterVersion = func() version.Version { return common } })
	for _, common = range []version.Version{version.V1, version.V2} {
		w.setMode(lane.NoMerge)
		w.setMode(lane.Off)
		require.Equal(t, common == version.V2, w.Leader.Image().LaneSwitch(w.group).NoMerge)
	}
	common = version.V1 // a node is joining
	w.setMode(lane.Off)
	require.Equal(t, lane.NoMerge, w.enable(lane.On).Mode)
}
