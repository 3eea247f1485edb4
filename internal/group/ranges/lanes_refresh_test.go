package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// readMetadata is a refresh, which a library that caches or throttles leaves out within five seconds of the last.
func (c *plainConsumer) readMetadata() {
	if w := c.w; w.refresh == lane.RefreshOnDemand || w.Now.Sub(c.readAt) >= 5*time.Second {
		c.count, c.readAt = w.table().Shown(lane.Client(c.client), w.Leader.Image().Topic("t").Partitions), w.Now
	}
}

// longestWait runs the world, and returns the greatest age of an unprocessed record.
func (w *laneWorld) longestWait(d time.Duration) (longest time.Duration) {
	for range d / laneStep {
		w.run(laneStep)
		if i := slices.Index(w.processed, 0); i >= 0 {
			longest = max(longest, w.Now.Sub(w.arrived[i]))
		}
	}
	return longest
}

func TestRecordsGoOnWhileMembersHaveCachedMetadata(t *testing.T) {
	for name, meanwhile := range map[string]func(*laneWorld){
		"nothing":          func(*laneWorld) {},
		"an owner rejoins": func(w *laneWorld) { w.consumers[0].commit(); w.consumers[0].join() },
		"an election":      func(w *laneWorld) { w.Failover(true) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newLaneWorld(t)
			w.refresh = lane.RefreshOnExpiry
			w.add(1)
			w.run(2 * time.Second)
			for _, members := range []int{2, 4} {
				w.add(members - len(w.consumers))
				w.run(3 * time.Second)
				meanwhile(w)
				require.Less(t, w.longestWait(12*time.Second), 2*time.Second)
				require.Equal(t, members, w.working())
			}
			w.add(16) // the count rises again
			require.Less(t, w.longestWait(20*time.Second), 2*time.Second)
			require.Equal(t, 20, w.working())
			require.Zero(t, w.finish())
		})
	}
}

func TestAMemberWaitsOnlyAsLongAsItsLibraryNeeds(t *testing.T) {
	for refresh, limit := range map[lane.Refresh]time.Duration{lane.RefreshOnDemand: 3 * time.Second, lane.RefreshThrottled: 6 * time.Second} {
		w := splitWorld(t, 2)
		w.refresh = refresh
		w.add(1)
		require.Less(t, w.longestWait(limit), 3*time.Second)
		require.Equal(t, 3, w.working())

		twin := &plainConsumer{w: w, client: w.consumers[2].client}
		w.consumers = append(w.consumers, twin)
		twin.join()
		twin.count = 1 // its first request looks like a producer's
		require.Less(t, w.longestWait(limit), 3*time.Second)
		require.Equal(t, 4, w.working())
	}
}

func TestAParkCostsACooperativeMemberTwoRebalancesAlsoWithASlowBroker(t *testing.T) {
	for _, lookupTime := range []time.Duration{0, 2 * time.Second} {
		w := newLaneWorld(t)
		w.cooperative = true
		w.add(1)
		w.run(10 * time.Second)
		w.lookupTime = lookupTime
		joins := w.joins
		w.park(badKey)
		w.run(30 * time.Second)
		w.requireWaiting(badKey)
		require.Equal(t, 2, w.joins-joins, "lookups take %v", lookupTime)
	}
}

func TestAStaticMemberWithANewClientIDGetsOnlyLanesThatItKnows(t *testing.T) {
	w := newLaneWorld(t)
	w.add(1)
	c := &plainConsumer{w: w, client: w.consumers[0].client, instance: new("i")}
	w.consumers = append(w.consumers, c)
	c.join()
	w.run(15 * time.Second)
	require.Equal(t, 2, w.working())
	c.commit()
	c.id, c.client.ID = "", "new"
	c.join()
	w.run(3 * laneStep)
	w.Failover(true)
	w.run(15 * time.Second)
	require.Equal(t, 2, w.working())
	require.Zero(t, w.finish())
}
