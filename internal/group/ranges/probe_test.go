package ranges_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
)

func leaving(w *probeWorld) { w.leaves = true }

// A blocked member needs a revocation after each failed trial. One that leaves is never seen by a lookup, and empties the group.
func TestAProbeParksOnlyTheBadKey(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		for _, members := range []int{1, 4} {
			t.Run(fmt.Sprint("leaves=", leaves, ",members=", members), func(t *testing.T) {
				w := newProbeWorld(t, members, func(w *probeWorld) { w.leaves = leaves })
				bad := w.poison()
				w.await("a probe", func() bool { return w.probe() != nil })
				w.failures, w.told = 0, nil
				w.awaitPark(bad)
				require.Zero(t, w.noticed(event.LanesHalved)+w.noticed(event.WorkDivided)+w.noticed(event.ProbeBegun))
				w.run(20 * time.Second)
				require.LessOrEqual(t, w.failures, 5)
				w.requireWaiting(w.keys[bad])
				require.Empty(t, w.table().Holds)
				require.Empty(t, w.describe().Lanes.Findings)

				w.failures = 0
				w.retryAll()
				w.awaitPark(bad)
				w.run(5 * time.Second)
				require.Equal(t, 1, w.failures, "a retry that fails")

				clear(w.bad)
				w.retryAll()
				w.run(20 * time.Second)
				w.requireWaiting()
			})
		}
	}
}

func TestParkAfterLeavesAHealthyGroupAlone(t *testing.T) {
	for name, play := range map[string]func(w *probeWorld){
		"records": func(*probeWorld) {},
		"a pause": func(w *probeWorld) {
			w.rate, w.paused = 0, true
			w.run(time.Minute)
			w.rate = 1
		},
		"aborted records": func(w *probeWorld) {
			w.rate = 0
			for range 5 {
				w.aborted[w.write(1)] = true
			}
		},
		"an open transaction": func(w *probeWorld) { w.stable = w.write(1) },
	} {
		w := newProbeWorld(t, 1)
		joins := w.joins
		play(w)
		w.run(time.Minute)
		require.Equal(t, joins, w.joins, name)
		require.False(t, w.image().IsRange(), name)
	}
}

func TestAbortedRecordsAreTriedOnlyOnMembersThatReadThem(t *testing.T) {
	for _, readsAborted := range []bool{false, true} {
		w := newProbeWorld(t, 1, leaving, func(w *probeWorld) { w.readsAborted = readsAborted })
		for range 10 {
			w.aborted[w.write(1)] = true
		}
		bad := w.poison()
		w.aborted[bad] = readsAborted
		w.awaitPark(bad)
	}
}

func TestAnOutageOrAPauseParksNothing(t *testing.T) {
	for _, tc := range []struct{ leaves, pause bool }{{}, {leaves: true}, {pause: true}} {
		w := newProbeWorld(t, 1)
		w.leaves = tc.leaves
		w.down, w.paused = true, tc.pause
		w.await("the end of a probe", func() bool { return w.noticed(event.ProbeEnded) > 0 })
		require.Zero(t, w.noticed(event.LanesFellBack))
		require.Contains(t, strings.Join(w.describe().Lanes.Notes, ""), "the probe has parked nothing")
		w.down, w.paused = false, false
		w.run(40 * time.Second)
		w.requireWaiting()
		require.Nil(t, w.part(0).Lanes, "the lanes merge again")
	}
}

func TestAProbeAndItsHoldsEnd(t *testing.T) {
	for name, end := range map[string]func(w *probeWorld){
		"a new leader":  func(w *probeWorld) { w.Failover(true) },
		"a manual park": func(w *probeWorld) { w.park(badKey) },
		"no option":     func(w *probeWorld) { w.setParkAfter(0) },
		"no lanes":      func(w *probeWorld) { w.setMode(lane.Off) },
		"a reset": func(w *probeWorld) {
			w.stop(w.consumers[0])
			w.run(time.Minute)
			require.NotNil(t, w.probe(), "it outlives the members")
			(&plainConsumer{w: w.laneWorld, generation: -1}).commitOffsets(map[int32]int64{0: w.write(1)})
		},
	} {
		w := newProbeWorld(t, 1)
		w.poison()
		w.awaitSuspect()
		holds := w.table().Holds
		require.NotEmpty(t, holds)
		require.LessOrEqual(t, holds[0].Until, w.Now.Add(time.Minute).UnixMilli(), "a hold expires by itself")
		end(w)
		w.run(2 * time.Second)
		require.Nil(t, w.probe(), name)
		require.False(t, slices.ContainsFunc(w.table().Holds, func(h lane.Hold) bool { return h.Offset == 0 }), name)
	}
}

func TestHoldsAreRenewedDuringALongTrial(t *testing.T) {
	w := newProbeWorld(t, 1)
	w.setParkAfter(70 * time.Second)
	w.bad[w.write(1)] = true
	w.awaitSuspect()
	for range 90 {
		w.run(time.Second)
		require.Greater(t, w.table().Holds[0].Until, w.Now.Add(20*time.Second).UnixMilli())
	}
}

func TestANewLeaderFindsAStallWhoseFetchesItHasNotSeen(t *testing.T) {
	w := newProbeWorld(t, 2)
	bad := w.poison()
	w.run(time.Second)
	w.Failover(true)
	for _, served := range w.served {
		clear(served)
	}
	w.awaitPark(bad)
}

func TestProbesStopAtTheirLimit(t *testing.T) {
	w := newProbeWorld(t, 1, leaving)
	w.setParkAfter(2 * time.Second)
	poison := func(key int) int64 {
		offset := w.write(1)
		w.keys[offset], w.bad[offset] = key, true
		return offset
	}
	for key := range probe.MaxParks {
		w.awaitPark(poison(key))
	}
	poison(probe.MaxParks)
	w.await("the notice", func() bool { return w.noticed(event.ProbeImpossible) > 0 })
	require.Contains(t, strings.Join(w.describe().Lanes.Notes, ""), "which is their limit")
	require.Len(t, w.image().Parked(), probe.MaxParks)
}

func TestNoProbeBeginsBeforeTheFirstCommit(t *testing.T) {
	w := newProbeWorld(t, 1, leaving, func(w *probeWorld) { w.poison() })
	w.run(20 * time.Second)
	require.Zero(t, w.noticed(event.ProbeBegun))
}

func TestAProbeHoldsNoOtherGroupOfItsClient(t *testing.T) {
	w := newProbeWorld(t, 4, func(w *probeWorld) { w.group = "other" })
	others, taken := w.consumers, w.cut()
	w.group, w.consumers = "g", []*plainConsumer{{w: w.laneWorld, client: others[0].client}}
	w.setParkAfter(parkAfter)
	w.consumers[0].join()
	w.run(2 * time.Second)
	w.bad[w.write(1)] = true
	w.awaitSuspect()
	require.Len(t, w.Leader.Image().Group("other").Members, 4)
	for _, r := range taken {
		_, held := w.table().HeldAt(lane.Client(others[0].client), lane.Lane{Range: r}, w.Now.UnixMilli())
		require.False(t, held)
	}
	require.False(t, slices.ContainsFunc(w.told, func(n event.Notice) bool { return n.Kind == event.ProbeBegun && n.Group == "other" }))
	require.Equal(t, []lane.Client{lane.Client(others[0].client)}, w.table().HoldsOf("g")[0].Clients)
}

func TestAPartitionWithoutACommitKeepsAnOwnerDuringAProbe(t *testing.T) {
	w := newProbeWorld(t, 1, func(w *probeWorld) {
		w.topic("t", 1, 2)
		w.logOf("t", 1)[1] = 0
	})
	bad := w.poison()
	w.awaitSuspect()
	require.Contains(t, w.consumers[0].positions, int32(1))
	w.awaitPark(bad)
	require.Equal(t, image.ParkedByProbe, w.image().Parked()[0].Cause)
}

func TestAKeyThatWasParkedByHandReturnsOnlyIfItsRetryFails(t *testing.T) {
	w := newProbeWorld(t, 1, leaving)
	w.park(w.keys[w.poison()])
	w.run(10 * time.Second)
	w.failures = 0
	w.retryAll()
	w.run(5 * time.Second)
	require.Len(t, w.image().Parked(), 1)
	require.Equal(t, 1, w.failures)

	clear(w.bad)
	w.retryAll()
	w.run(2 * time.Second)
	w.fail(w.consumers[0])
	w.run(5 * time.Second)
	require.Empty(t, w.image().Parked())
}
