package ranges_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

const (
	quietPartition = 5
	oldRecords     = 7
)

// quietWorld has members that reset to the log end, and never commit a partition with old records.
type quietWorld struct {
	*lookWorld
	begun []int64 // the offset at which each assignment of that partition began
}

// newQuietWorld passes each holding of an inspection through blur. A record then arrives that a reset would skip.
func newQuietWorld(t *testing.T, blur func(*event.Holding)) *quietWorld {
	t.Helper()
	w := &quietWorld{lookWorld: newWideLookWorld(t, application{onlyProgress: true})}
	w.logOf("t", quietPartition)[1] = oldRecords
	w.app.seek = func(number int32, committed int64) int64 {
		if number != quietPartition {
			return committed
		}
		if committed < 0 {
			committed = w.logOf("t", quietPartition)[1]
		}
		w.begun = append(w.begun, committed)
		return committed
	}
	w.inspect = func(in *event.Inspection) {
		w.answerInspection(in)
		for i := range in.Holdings {
			blur(&in.Holdings[i])
		}
	}
	w.grow(4, w.app)
	w.logOf("t", quietPartition)[1]++
	w.begun = nil
	return w
}

func seeAll(*event.Holding) {}

func missFirstFetch(h *event.Holding) { h.FirstKnown = h.Chosen > 0 && h.First == h.Chosen }

func (w *quietWorld) requireResumedAt(offset int64) {
	w.T.Helper()
	require.Equal(w.T, []int64{offset}, slices.Compact(w.begun), w.notes())
	require.EqualValues(w.T, -1, w.committed(quietPartition), "a position is no commit")
	w.begun = nil
}

func TestASplitKeepsThePositionOfAPartitionWithoutACommit(t *testing.T) {
	for name, disturb := range map[string]func(*quietWorld){
		"the leader has seen the assignment": func(*quietWorld) {},
		"a new leader":                       func(w *quietWorld) { w.Failover(true) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newQuietWorld(t, seeAll)
			disturb(w)
			w.run(10 * time.Second)
			w.burst(10_000)
			w.run(40 * time.Second)
			require.Equal(t, 1, w.describe().Lanes.Split, w.notes())
			w.requireResumedAt(oldRecords)

			w.logOf("t", quietPartition)[1]++
			w.setMode(lane.Off)
			w.run(3 * time.Minute)
			require.Zero(t, w.describe().Lanes.Split, w.notes())
			w.requireResumedAt(oldRecords)
			require.False(t, w.image().Positions.AnySecured(), "the owners have taken their positions up")

			for _, c := range w.consumers {
				c.silent = true
			}
			w.keep(0)
			require.Nil(t, w.image().Positions)
			w.begun = nil
			w.grow(2, w.app)
			w.requireResumedAt(oldRecords + 2) // as on Kafka
		})
	}
}

func TestASplitWaitsWhileAPositionIsInDoubt(t *testing.T) {
	w := newQuietWorld(t, missFirstFetch)
	w.burst(10_000)
	w.run(40 * time.Second)
	require.Empty(t, w.begun)
	require.Zero(t, w.describe().Lanes.Split)
	require.Contains(t, strings.Join(w.describe().Lanes.Notes, "\n"), "waits for a commit of t-5")
	require.Equal(t, 1, w.atWork(3*time.Second))

	w.app.onlyProgress = false
	w.run(40 * time.Second)
	require.Equal(t, 1, w.describe().Lanes.Split, w.notes())
}

func TestAJoinDoesNotWaitForAPositionInDoubt(t *testing.T) {
	w := newQuietWorld(t, missFirstFetch)
	w.burst(10_000)
	w.run(40 * time.Second)
	w.grow(1, w.app)
	require.NotEmpty(t, w.consumers[4].positions, w.notes())
	require.NotContains(t, w.begun, int64(0), "Kafka would not deliver the old records")
}

func TestASplitWaitsForALibraryThatMayResumeAfterItsOffset(t *testing.T) {
	w := newQuietWorld(t, func(h *event.Holding) {
		h.UnknownLibrary = true
		h.FirstKnown = h.FirstKnown && h.Low.Offset < 0
	})
	w.burst(10_000)
	w.run(40 * time.Second)
	require.Empty(t, w.begun)
	require.Contains(t, strings.Join(w.describe().Lanes.Notes, "\n"), "client library")
}

func TestAFallBackSecuresTheStartOfLanesWithoutACommit(t *testing.T) {
	var told int64
	w := newLookWorld(t, application{skips: skipsLanes, seek: func(_ int32, committed int64) int64 {
		told = committed
		return committed
	}})
	w.search = func(b *event.Backlog) {
		w.findBacklog(b)
		for i := range b.Ranges {
			b.Ranges[i].Reading = w.readingOf(b.Ranges[i].Range, b.AskedAt)
		}
	}
	w.rate = 0
	w.start(3, w.app)
	for _, c := range w.consumers {
		c.silent = true
	}
	w.run(time.Minute)
	require.Equal(t, 3, w.working())
	w.rate = 1
	w.run(45 * time.Second)
	w.requireWhole()
	require.Zero(t, told, "a reset to the log end would skip the backlog")
	require.EqualValues(t, -1, w.committed(0))
}

func TestAParkSecuresTheEarliestPositionThatAMemberCouldHave(t *testing.T) {
	for name, c := range map[string]struct {
		blur func(*event.Holding)
		want int64
	}{
		"the first fetch": {seeAll, oldRecords + 1},
		"the lowest reader": {func(h *event.Holding) {
			h.Reading = event.Reading{GrantedAt: h.GrantedAt, Lowest: 3, LowestKnown: true}
		}, 3},
		"the log start": {missFirstFetch, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newQuietWorld(t, c.blur)
			w.keep(1)
			w.run(time.Minute)
			w.logOf("t", quietPartition)[1]++
			w.begun = nil
			w.park(0)
			w.run(30 * time.Second)
			require.False(t, w.image().Parked()[0].Revoking, w.notes())
			w.requireResumedAt(c.want)
		})
	}
}
