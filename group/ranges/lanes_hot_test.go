package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// newWideLookWorld is like wideWorld, with inspections and without members.
func newWideLookWorld(t *testing.T, app application) *lookWorld {
	t.Helper()
	w := newLookWorld(t, app)
	w.topic("t", 1, 12)
	for p := range int32(12) {
		w.logOf("t", p)[1] = 0
	}
	w.rate, w.batchTime = 1, time.Second
	w.spreads = true
	return w
}

func TestASplitDoesNotResetAQuietPartitionWithoutACommit(t *testing.T) {
	const quiet = 5
	for name, tc := range map[string]struct {
		refresh   lane.Refresh
		failover  bool
		end, want int64
	}{
		"its owner began at the end":            {refresh: lane.RefreshOnDemand, end: 7, want: 7},
		"a new leader has seen it empty":        {refresh: lane.RefreshOnDemand, failover: true},
		"the library may resume after a commit": {refresh: lane.RefreshOnExpiry, end: 7, want: -1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWideLookWorld(t, application{onlyProgress: true})
			w.refresh = tc.refresh
			w.logOf("t", quiet)[1] = tc.end
			w.app.seek = func(number int32, committed int64) int64 {
				if number == quiet && committed < 0 {
					return w.logOf("t", quiet)[1]
				}
				return committed
			}
			w.grow(4, w.app)
			if tc.failover {
				w.Failover(true)
			} else {
				w.logOf("t", quiet)[1]++
			}
			w.run(10 * time.Second)
			require.EqualValues(t, -1, w.committed(quiet))
			w.burst(10_000)
			w.run(40 * time.Second)
			require.Equal(t, 1, w.describe().Lanes.Split, w.notes())
			require.Equal(t, tc.want, w.committed(quiet))
		})
	}
}

func TestMembersThatCommitInTransactionsShareAHotPartition(t *testing.T) {
	w := newWideLookWorld(t, application{transacts: true})
	w.grow(4, w.app)
	w.burst(10_000)
	w.run(30 * time.Second)
	require.Equal(t, 4, w.atWork(3*time.Second), w.picture())
}

func TestAMemberWithoutReadKeepsNoHotPartitionWhole(t *testing.T) {
	w := newWideLookWorld(t, application{})
	w.guarded = true
	w.grow(3, w.app)
	w.grow(1, &application{stranger: true})
	w.burst(10_000)
	w.run(30 * time.Second)
	require.Equal(t, 3, w.atWork(3*time.Second), w.picture())
}

func TestAnOpenTransactionIsNoBacklog(t *testing.T) {
	w := wideWorld(t)
	w.rate = 0
	w.search = func(b *event.Backlog) {
		w.findBacklog(b)
		if b.Partition == 0 && !b.WantsIsolation {
			b.Limit += 10_000
		}
	}
	w.run(30 * time.Second)
	require.False(t, w.image().IsRange())
}

func TestNoLaneMovesWhileGatewaysWithholdATruncatedLog(t *testing.T) {
	w := wideWorld(t)
	w.burst(40_000)
	w.run(25 * time.Second)
	w.epochs["t-0"] = 1
	w.epochEnd, w.served = int64(len(w.keys))-20, int64(len(w.keys))
	w.run(5 * time.Second)
	require.Equal(t, 1, w.noticed(event.LogTruncated))
	joins := w.joins
	w.slowKey = 7
	w.run(50 * time.Second)
	require.Equal(t, joins, w.joins)
	w.run(40 * time.Second)
	require.Greater(t, w.joins, joins)
}
