package ranges_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

func TestLanesSplitAndMergeBesideASlowBroker(t *testing.T) {
	for _, lookupTime := range []time.Duration{3 * time.Second, 12 * time.Second} {
		t.Run(fmt.Sprint(lookupTime), func(t *testing.T) {
			w := newLaneWorld(t)
			w.lookupTime, w.rate = lookupTime, 1
			w.add(3)
			w.run(10 * lookupTime)
			require.Equal(t, 3, w.working())
			w.keep(1)
			w.run(15 * lookupTime)
			w.requireWhole()
			require.Zero(t, w.finish())
		})
	}
}

func TestLanesMergeAtTheLastStableOffset(t *testing.T) {
	w := splitWorld(t, 3)
	w.rate = 0
	w.run(time.Second)
	w.search = func(b *event.Backlog) { // a transaction has been open for an hour
		w.findBacklog(b)
		b.End.Offset += 10
		for i := range b.Ranges {
			b.Ranges[i].Age = time.Hour
		}
	}
	w.keep(1)
	w.run(15 * time.Second)
	w.requireWhole()
	require.Zero(t, w.finish())
}

func TestAGroupIsReconciledOnceForAllResults(t *testing.T) {
	w := newLaneWorld(t)
	w.topic("t", 1, 4)
	w.search = func(b *event.Backlog) {
		for i := range b.Ranges {
			b.Ranges[i].Next = b.End
		}
	}
	w.rate = 0
	w.add(8)
	w.run(20 * time.Second)
	require.Equal(t, 4, w.describe().Lanes.Split)
	round := func() (versions uint64) {
		before := awake(w.Leader).Version()
		w.Now = w.Now.Add(time.Second)
		w.round()
		return awake(w.Leader).Version() - before
	}
	require.Zero(t, round(), "nothing has changed")
	for p := range int32(4) {
		w.logOf("t", p)[1] += 10
	}
	require.Less(t, round(), uint64(4), "for the results and their one record, and not for each partition")
	require.EqualValues(t, 1010, w.committed(3))
}

// The lookups know only a log end below the truncation, and the daemon dies with its knowledge of the records that it has served.
func TestTheLastCommitOfALaneIsEvidence(t *testing.T) {
	w := splitWorld(t, 2)
	w.silent = true
	w.run(2 * time.Second)
	w.keep(0)
	w.epochs["t-0"], w.epochEnd = 1, int64(len(w.keys))-20
	clear(w.processed[w.epochEnd:])
	w.Failover(true)
	w.silent = false
	w.add(2)
	require.Zero(t, w.finish())
}

func TestAWorkerWaitsForTheFirstVerdictOfASlowBroker(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a, b := w.worker("a"), w.worker("b")
	a.rejoin()
	a.mustCommit(0, a.entries(0, 500, false, all))
	a.leave()
	w.lookupTime = 5 * time.Second
	b.join()
	s := b.syncEvent()
	w.do(s)
	w.pass(4 * time.Second)
	b.take(s.Req)
	require.Zero(t, b.slots(0))
	w.pass(8 * time.Second)
	w.settle(b)
	require.Equal(t, allSlots, b.slots(0))
}
