package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// replayWorld has a consumer that has rewound its merged partition to offset 5, and a map with the offsets of its former lanes.
func replayWorld(t *testing.T) (*laneWorld, *plainConsumer, map[int32]int64) {
	t.Helper()
	w := newLaneWorld(t, func(c *group.Config) { c.Lanes.Inspects = true })
	w.inspect, w.rebalance = fetchedTo(0), 30*time.Second
	w.add(2)
	w.run(30 * time.Second)
	require.Equal(t, 2, w.working(), w.describe().Lanes.Notes)
	w.keep(1)
	w.run(30 * time.Second)
	w.requireWhole()
	end, c := w.rest(), w.consumers[0]
	offsets := map[int32]int64{0: end, 100: end - 20, 101: end - 21}
	c.commitOffsets(offsets)
	offsets[0] = 5
	c.commitOffsets(offsets)
	return w, c, offsets
}

// splitSilently gives the first consumer a lane, and returns its number. Nobody commits.
func (w *laneWorld) splitSilently() int32 {
	w.add(1)
	w.silence(true)
	w.run(25 * time.Second)
	own := w.consumers[0].firstNumber()
	require.NotZero(w.T, own)
	return own
}

func TestAnOldOffsetOfAMapSkipsNoReplayAfterAnElection(t *testing.T) {
	for _, beforeSplit := range []bool{true, false} {
		w, c, offsets := replayWorld(t)
		c.app = &application{skips: skipsAll}
		if beforeSplit {
			w.Failover(true)
			c.commitOffsets(offsets)
		}
		own := w.splitSilently()
		w.requireRestorable()
		if !beforeSplit {
			w.Failover(true)
		}
		for range 2 {
			c.commitOffsets(offsets)
			require.Less(t, w.committed(own), int64(10))
		}
		offsets[own] = 50
		c.commitOffsets(offsets)
		require.EqualValues(t, 50, w.committed(own))
	}
}

func TestAnOldOffsetOfAMapSkipsNoReplayInATransaction(t *testing.T) {
	w, c, offsets := replayWorld(t)
	c.app = &application{skips: skipsAll}
	own := w.splitSilently()
	require.Equal(t, image.None, c.transact(map[int32]int64{0: 5, own: offsets[own]}, image.TxnCommitted))
	require.Less(t, w.committed(own), int64(10))
	offsets[own] = 50
	require.Equal(t, image.None, c.transact(offsets, image.TxnAborted), "the other lane's old offset has no output")
	require.Equal(t, image.None, c.transact(offsets, image.TxnCommitted))
	require.EqualValues(t, 50, w.committed(own))
}

func TestAnOldOffsetOfAMapSkipsNoReplayThatIsOnlyFetched(t *testing.T) {
	w, c, offsets := replayWorld(t)
	w.inspect = fetchedTo(int64(len(w.keys)))
	own := w.splitSilently()
	c.commitOffsets(offsets)
	require.Less(t, w.committed(own), int64(10))
}

func TestAReplayThatEndsAtAnOldOffsetIsStoredInTheEnd(t *testing.T) {
	w, c, offsets := replayWorld(t)
	w.inspect = fetchedTo(int64(len(w.keys)))
	own := w.splitSilently()
	for range 20 {
		w.run(time.Second)
		c.commitOffsets(offsets)
	}
	require.Equal(t, offsets[own], w.committed(own))
}

// fetchedTo answers inspections with one fetch offset for all numbers.
func fetchedTo(offset int64) func(*event.Inspection) {
	return func(in *event.Inspection) {
		in.Complete, in.Unguarded = true, true
		for i := range in.Holdings {
			in.Holdings[i].Fetched, in.Holdings[i].Last = true, offset
		}
		passChallenges(in)
	}
}

func TestProgressOfAReplayIsStoredAfterAnElection(t *testing.T) {
	w, c, offsets := replayWorld(t)
	c.app = &application{skips: skipsAll}
	own := w.splitSilently()
	w.Failover(true)
	offsets[own] = 50
	require.Equal(t, image.None, c.transact(offsets, image.TxnCommitted))
	require.EqualValues(t, 50, w.committed(own))
}

func TestATransactionStoresAReplayThatEndsAtAnOldOffset(t *testing.T) {
	for _, idly := range []bool{false, true} {
		w, c, offsets := replayWorld(t)
		if idly {
			require.Equal(t, image.None, c.transact(offsets, image.TxnCommitted))
		}
		w.inspect = fetchedTo(int64(len(w.keys)))
		own := w.splitSilently()
		require.Equal(t, image.None, c.transact(offsets, image.TxnCommitted))
		require.Equal(t, !idly, offsets[own] == w.committed(own), "a transaction without records proves nothing")
	}
}

func TestATransactionOfAnotherMembersLaneIsRefusedDuringAReplay(t *testing.T) {
	w, c, offsets := replayWorld(t)
	c.app = &application{skips: skipsAll}
	own := w.splitSilently()
	w.Failover(true)
	require.Equal(t, image.IllegalGeneration, w.consumers[1].transact(map[int32]int64{own: offsets[own]}, image.TxnAborted))
}
