package cache

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

func TestALaneWhoseUnreadRecordsAreDeletedIsOutOfRange(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.writeLanes(1, 1, 2, 3)
		r.fetchLanes(NoMarker, r.lanePart(1, 0), r.lanePart(2, 0), r.lanePart(3, 0))
		r.writeLanes(5, 1, 2) // the reader of lane 1 pauses, and lane 3 is quiet
		r.fetchLanes(NoMarker, r.lanePart(2, 2), r.lanePart(3, 3))
		r.trim(9)
		r.writeLanes(1, 3)
		time.Sleep(2 * MaxStale)
		for range 3 {
			require.Equal(r.t, codeOutOfRange, r.fetchLanes(NoMarker, r.lanePart(1, 1))[0].Code)
		}
		require.EqualValues(r.t, 1, r.cache.Stats().LaneLosses)
		require.Equal(r.t, 1, r.lines.FilterMessageSnippet("OFFSET_OUT_OF_RANGE").Len())
		require.True(r.t, r.next(Effort{}, 1, fetch.Slots(laneOf(1)))[0].Lost)
		require.Equal(r.t, []int64{9, 11}, r.fetchLanes(NoMarker, r.lanePart(1, 9))[0].offsets, "after its reset")

		require.Equal(r.t, []int64{13}, r.fetchLanes(NoMarker, r.lanePart(3, 3))[0].offsets, "it is known to have lost nothing")
	})
}

func TestASlowLaneGoesOnBesideOneInsideTheLog(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cache.cfg.GroupInLog = groupInLog(true)
		r.writeLanes(1, 1, 2)
		r.fetchLanes(NoMarker, r.lanePart(1, 0), r.lanePart(2, 0))
		r.writeLanes(3, 1, 2)
		r.fetchLanes(NoMarker, r.lanePart(2, 2))
		r.trim(5)
		time.Sleep(2 * MaxStale)
		for range 3 {
			require.Equal(r.t, []int64{6}, r.fetchLanes(NoMarker, r.lanePart(1, 1))[0].offsets, "a reset to the end would skip it")
		}
		require.EqualValues(r.t, 1, r.cache.Stats().PassedLosses)
		require.Zero(r.t, r.cache.Stats().LaneLosses)
	})
}

func TestUnknownDeletionsAreJudgedForEachClient(t *testing.T) {
	run(t, 0, func(r *rig) {
		asked := 0
		r.cache.cfg.GroupInLog = func(_ context.Context, d *Deletion) (bool, error) {
			asked++
			return d.Client.ID != "behind", nil
		}
		fetchAs := func(client string) response {
			p := r.lanePart(1, 3)
			p.Client.ID = client
			return r.fetchLanes(NoMarker, p)[0]
		}
		r.writeLanes(20, 2)
		for _, start := range []int64{10, 15} {
			r.trim(start)
			time.Sleep(2 * MaxStale)
			require.Zero(r.t, fetchAs("quiet").Code)
			require.Equal(r.t, codeOutOfRange, fetchAs("behind").Code)
		}
		require.Equal(r.t, 2, asked)
		require.EqualValues(r.t, 3, r.next(Effort{}, 3, fetch.Slots(laneOf(1)))[0].Offset, "a reader that went on proves nothing")
	})
}

// The group commits seldom, so by its offsets the log start has passed every lane.
func TestALaneThatWasSentAllItsRecordsHasLostNone(t *testing.T) {
	for name, meanwhile := range map[string]int64{"after its last record": 0, "while it processes them": 3} {
		t.Run(name, func(t *testing.T) {
			run(t, 0, func(r *rig) {
				r.writeLanes(1, 1, 2)
				r.fetchLanes(NoMarker, r.lanePart(1, 0), r.lanePart(2, 0))
				for i := range meanwhile {
					r.writeLanes(1, 2)
					r.fetchLanes(NoMarker, r.lanePart(2, 2+i))
				}
				r.trim(2 + meanwhile)
				r.writeLanes(1, 1)
				time.Sleep(2 * MaxStale)
				got := r.fetchLanes(NoMarker, r.lanePart(1, 1))[0]
				require.Zero(r.t, got.Code)
				require.Equal(r.t, []int64{2 + meanwhile}, got.offsets)
			})
		})
	}
}

func TestALaneIsNotTakenForQuietWhereNobodyHasRead(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.writeLanes(1, 1, 2)
		r.fetchLanes(NoMarker, r.lanePart(1, 0))
		time.Sleep(MaxAge / 2) // no read waits at the end any more
		r.writeLanes(1, 1)
		r.writeLanes(2, 2)
		r.fetchLanes(NoMarker, r.lanePart(2, 4))
		require.Equal(r.t, []int64{2}, r.fetchLanes(NoMarker, r.lanePart(1, 1))[0].offsets)
	})
}
