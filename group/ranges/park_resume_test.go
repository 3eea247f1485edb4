package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// restingWorld has a consumer that resumes after its committed offset. The log ends with a processed record, whose key is parked.
func restingWorld(t *testing.T) *laneWorld {
	t.Helper()
	w := newLaneWorld(t)
	w.lastProcessed = true
	w.add(1)
	w.run(10 * time.Second)
	w.rate = 0
	w.run(time.Second)
	w.park(w.keys[len(w.keys)-1])
	return w
}

func (w *laneWorld) produceOne() {
	w.rate = 1
	w.run(laneStep)
	w.rate = 0
}

func TestNoAdvanceBesideAParkedKeyPassesTheNextRecord(t *testing.T) {
	w := restingWorld(t)
	w.run(10 * time.Second)
	w.consumers[0].join()
	w.run(3 * time.Second)
	w.produceOne()
	w.run(10 * time.Second)
	w.requireWaiting()
}

func TestNoMergeBesideAParkedKeyPassesTheNextRecord(t *testing.T) {
	for delay := time.Duration(0); delay < 2*time.Second; delay += 3 * laneStep {
		w := restingWorld(t)
		w.park(badKey)
		w.run(10 * time.Second)
		w.consumers[0].commit()
		w.consumers[0].positions = nil // it is paused until the next rebalance
		w.produceOne()
		w.run(delay)
		w.retry(badKey)
		w.run(20 * time.Second)
		require.EqualValues(t, -1, w.firstWaiting(), delay)
	}
}
