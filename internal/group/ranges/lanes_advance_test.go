package ranges_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

func (w *laneWorld) notes() string { return strings.Join(w.describe().Lanes.Notes, "\n") }

func (w *laneWorld) silence(silent bool) {
	for _, c := range w.consumers {
		c.silent = silent
	}
}

func TestAnAdvanceMakesNoClientSkipARecord(t *testing.T) {
	for name, then := range map[string]func(*laneWorld){
		"split":    func(w *laneWorld) { w.add(4) },
		"merge":    func(w *laneWorld) { w.keep(1) },
		"disable":  func(w *laneWorld) { w.forceOff() },
		"election": func(w *laneWorld) { w.Failover(true); w.keep(2) },
		"restart without lanes": func(w *laneWorld) {
			w.keep(0)
			w.forceOff()
			w.add(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for backlog := range 4 { // with none, lanes advance to the log end
				w := newLaneWorld(t)
				w.lastProcessed = true
				w.add(1)
				w.run(2*time.Second + time.Duration(backlog)*laneStep)
				w.rate = 0
				w.run(time.Second)
				w.add(3)
				w.run(10 * time.Second)
				for _, c := range w.consumers {
					c.silent, c.busyUntil = true, w.Now.Add(4*time.Second)
				}
				w.rate = backlog
				w.run(3 * time.Second)
				then(w)
				w.silence(false)
				w.run(15 * time.Second)
				w.rate = 5
				w.run(2 * time.Second)
				w.rate = 0
				w.run(10 * time.Second)
				require.Equal(t, -1, slices.Index(w.processed, 0), "the first lost offset")
			}
		})
	}
}

func TestARecordAtTheCommittedOffsetKeepsLanesFromMerging(t *testing.T) {
	w := splitWorld(t, 3)
	w.lastProcessed = true
	w.run(2 * time.Second)
	w.rate = 0
	w.keep(1)
	w.run(time.Minute)
	require.NotNil(t, w.part(0).Lanes)
	require.Contains(t, w.notes(), "is not merged: it has a backlog, from offset")

	w.lastProcessed = false
	w.run(time.Minute)
	w.requireWhole()
	require.Empty(t, w.notes())
}

// emptyWorld returns a world in which two consumers that do not commit have split an empty partition.
func emptyWorld(t *testing.T) *laneWorld {
	t.Helper()
	w := newLaneWorld(t)
	w.rate = 0
	w.add(2)
	w.silence(true)
	w.run(10 * time.Second)
	require.Equal(t, 2, w.working())
	w.rate = 5
	w.run(3 * time.Second)
	return w
}

func TestAnEmptyPartitionIsSplitWithoutAnOffset(t *testing.T) {
	w := emptyWorld(t)
	saved := make(grouptest.Copy)
	grouptest.Materialise(w.Leader, saved)
	require.Equal(t, w.Leader.Hash(), grouptest.Rebuilt(saved, w.Config).Hash())
	w.Failover(true)
	w.run(3 * time.Second)
	for _, number := range []int32{0, 100, 101} {
		require.EqualValues(t, -1, w.committed(number))
	}
	w.setMode(lane.Off)
	w.run(20 * time.Second)
	w.requireWhole()
	require.EqualValues(t, -1, w.committed(0))
	w.keep(0)
	require.EqualValues(t, -1, w.committed(0))
}

func TestLanesWithoutACommitAreNeitherSplitNorMerged(t *testing.T) {
	for _, members := range []int{1, 4} {
		w := emptyWorld(t)
		w.add(max(0, members-2))
		w.silence(true)
		w.keep(members)
		w.run(20 * time.Second)
		require.Equal(t, 2, w.describe().Lanes.Lanes)
		require.Contains(t, w.notes(), "neither split further nor merged")

		w.silence(false)
		w.run(20 * time.Second)
		require.Equal(t, members, w.working())
		require.Equal(t, members == 1, w.part(0).Lanes == nil)
		w.finish()
	}
}

func TestCompactionOfTheCommittedRecordsMakesNoClientSkipTheNext(t *testing.T) {
	w := splitWorld(t, 3)
	w.lastProcessed = true
	w.run(2 * time.Second)
	w.rate = 0
	w.run(2 * time.Minute)
	w.compactedTo = int64(len(w.keys))
	w.silence(true)
	w.run(20 * time.Second)
	w.add(3)
	w.silence(true)
	w.run(20 * time.Second)
	for _, c := range w.consumers {
		c.join()
	}
	w.rate = 5
	w.run(time.Second)
	w.rate = 0
	w.run(5 * time.Second)
	require.Equal(t, -1, slices.Index(w.processed, 0), "the first lost offset")
}
