package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

func (w *laneWorld) setNoBalance(on bool) event.SetLanesResult {
	req := w.Request("lanes")
	w.do(event.SetLanes{Req: req, Group: w.group, Mode: lane.On, Options: &lane.Options{NoBalance: on}})
	return w.replies[req].(event.SetLanesResult)
}

func TestNoLoadRebalancesAGroupWithoutBalancing(t *testing.T) {
	for name, c := range map[string]struct {
		world func(*testing.T) *laneWorld
		load  func(*laneWorld)
	}{
		"a backlog in a whole partition": {func(t *testing.T) *laneWorld { return wideWorld(t) }, func(w *laneWorld) { w.burst(10_000) }},
		"a slow key on lanes":            {func(t *testing.T) *laneWorld { return splitWorld(t, 4) }, func(w *laneWorld) { w.slowKey, w.rate = 7, 20 }},
	} {
		t.Run(name, func(t *testing.T) {
			w := c.world(t)
			w.setNoBalance(true)
			joins := w.joins
			c.load(w)
			w.run(time.Minute)
			w.Failover(true)
			w.run(30 * time.Second)
			require.Equal(t, joins, w.joins)

			w.setNoBalance(false)
			w.run(time.Minute)
			require.Greater(t, w.joins, joins, "this load does rebalance other groups")
		})
	}
}

func TestAGroupWithoutBalancingFollowsItsMembers(t *testing.T) {
	w := newLaneWorld(t)
	w.setNoBalance(true)
	w.add(1)
	w.run(5 * time.Second)
	w.add(3)
	w.run(20 * time.Second)
	require.Equal(t, 4, w.atWork(3*time.Second), w.picture())
	w.keep(1)
	w.run(time.Minute)
	w.requireWhole()
	require.Zero(t, w.finish())
}

func TestLanesForALoadMergeOnceBalancingIsOff(t *testing.T) {
	w := wideWorld(t)
	w.burst(5_000)
	w.run(25 * time.Second)
	require.Equal(t, 1, w.describe().Lanes.Split)
	w.setNoBalance(true)
	w.run(2 * time.Minute)
	require.Zero(t, w.describe().Lanes.Split, w.notes())
	joins := w.joins
	w.burst(3_000)
	w.run(90 * time.Second)
	require.Equal(t, joins, w.joins)
	require.Zero(t, w.finish())
}

func TestBalancingIsSwitchedOffOnlyIfAllDaemonsKnowTheRecord(t *testing.T) {
	common := version.V1
	w := newLaneWorld(t, func(c *group.Config) { c.ClusterVersion = func() version.Version { return common } })
	require.Equal(t, event.SetLanesResult{Code: image.InvalidConfig, Message: lane.OptionTooEarly}, w.setNoBalance(true))
	common = version.V2
	require.Zero(t, w.setNoBalance(true))
	require.True(t, w.Leader.Image().LaneSwitch(w.group).NoBalance)
}
