package raftstore

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const modelSync = 250 * time.Microsecond

// delayModel commits commands that arrive at given times, on a disk with one sync under way at most. again, if not nil, says when a
// caller that was answered comes back. The result is the mean time from arrival to answer, and the mean size of a batch.
func delayModel(t *testing.T, delays bool, arrivals []time.Duration, again func(place int) time.Duration) (latency time.Duration, size float64) {
	const batches = 5000
	var (
		g         commitDelay
		now       time.Duration
		epoch     = time.Unix(1, 0)
		committed int
	)
	arrived := func() int {
		n, _ := slices.BinarySearch(arrivals, now+1)
		return n
	}
	for range batches {
		free := now
		now = max(now, arrivals[0])
		for delays {
			wait := g.wait(epoch.Add(now), arrived())
			if wait == 0 {
				break
			}
			if n := arrived(); n < len(arrivals) {
				wait = min(wait, arrivals[n]-now)
			}
			now += wait
			require.LessOrEqual(t, now-free, maxCommitDelay)
		}
		batch := arrivals[:arrived()]
		now += modelSync
		arrivals = arrivals[len(batch):]
		g.committed(epoch.Add(now), modelSync, len(batch), arrived())
		for place, at := range batch {
			latency += now - at
			if again != nil {
				arrivals = append(arrivals, now+again(place))
			}
		}
		if again != nil {
			slices.Sort(arrivals)
		}
		committed += len(batch)
	}
	return latency / time.Duration(committed), float64(committed) / batches
}

func TestCallersThatComeBackShareOneSync(t *testing.T) {
	again := func(place int) time.Duration { return time.Duration(40+10*place) * time.Microsecond }
	for _, callers := range []int{1, 2, 16} {
		arrivals := func() (at []time.Duration) {
			for i := range callers {
				at = append(at, again(i))
			}
			return at
		}
		without, _ := delayModel(t, false, arrivals(), again)
		with, size := delayModel(t, true, arrivals(), again)
		require.InDelta(t, callers, size, 0.1)
		require.LessOrEqual(t, with, without, "%d callers", callers)
	}
}

func TestIndependentCallersHardlyWait(t *testing.T) {
	for _, apart := range []time.Duration{modelSync / 10, modelSync / 2, 2 * modelSync, 100 * modelSync} {
		r, arrivals := rand.New(rand.NewPCG(1, 2)), make([]time.Duration, 200_000)
		for i := 1; i < len(arrivals); i++ {
			arrivals[i] = arrivals[i-1] + time.Duration(r.ExpFloat64()*float64(apart))
		}
		without, _ := delayModel(t, false, arrivals, nil)
		with, _ := delayModel(t, true, arrivals, nil)
		require.InEpsilon(t, without, with, 0.03, "%v apart", apart)
	}
}
