package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// works processes and commits so many records of even keys in a partition.
func (c *client) works(partition int32, records int64) {
	entries := c.entries(partition, 0, false, keeping)
	for i := range entries {
		low, _ := c.w.part(partition).Frontier.Low(entries[i].Range)
		entries[i].Position.Offset = min(low.Offset+records<<32/int64(c.slots(partition)), c.w.logOf("t", partition)[1])
	}
	if len(entries) > 0 {
		c.mustCommit(partition, entries)
	}
}

func TestWorkersShareABacklogByTheirRates(t *testing.T) {
	for _, byCounts := range []bool{false, true} {
		cfg := rangeConfig()
		cfg.SplitByCounts = byCounts
		cfg.Lanes.Enabled = true
		w := newRangeWorld(t, cfg, 2)
		*w.logOf("t", 0), *w.logOf("t", 1) = [2]int64{0, 40_000}, [2]int64{}
		clients := []*client{w.worker("a"), w.worker("b")}
		for _, c := range clients {
			c.rejoin()
		}
		w.settle(clients...)
		share := func() float64 { return float64(clients[0].slots(0)) / float64(keyrange.Whole().Size()) }
		run := func(seconds int) {
			for range seconds {
				w.pass(time.Second)
				for i, c := range clients {
					c.works(0, []int64{300, 100}[i])
					if c.beat() == image.RebalanceInProgress {
						c.rejoin()
					}
					c.giveBack()
				}
			}
		}
		before := share()
		run(45)
		if byCounts {
			require.InDelta(t, before, share(), 0)
			continue
		}
		require.InDelta(t, 0.75, share(), 0.1, w.picture())
		run(150)
		require.InEpsilon(t, clients[0].slots(0)+clients[0].slots(1), keyrange.Whole().Size(), 0.3, "shares are even again")
	}
}

func TestABacklogInAHotSlotLimitsTheWorkersOfUse(t *testing.T) {
	for _, othersKeepUp := range []bool{true, false} {
		cfg := rangeConfig()
		cfg.Lanes.Enabled = true
		w, a, b := pair(t, cfg)
		w.logOf("t", 0)[1] = 40_000
		hot := keyrange.SlotLoad{Slot: a.entries(0, 0, false, all)[0].Range.Lo + 12345, PerMille: 1000}
		rests(w, []keyrange.SlotLoad{hot}, a, b)
		for i := range int64(10) {
			w.pass(time.Second)
			a.reports(20+i, hot)
			if othersKeepUp {
				b.reports(40_000)
			} else {
				b.reports(100 * (1 + i))
			}
		}
		lanes := &laneWorld{rangeWorld: w}
		require.Equal(t, othersKeepUp, len(lanes.describe().Shared.Notes) == 1, "without lanes")
		lanes.setMode(lane.Off)
		d := lanes.describe().Lanes
		require.Equal(t, othersKeepUp, d.Useful == 2, d.UsefulWhy)
	}
}
