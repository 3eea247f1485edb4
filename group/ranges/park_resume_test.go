package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/group/event"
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
	merges := 0
	for step := range 20 {
		w := restingWorld(t)
		w.park(badKey)
		w.run(10*time.Second + time.Duration(step/2)*laneStep)
		w.oldTo = 1 << 20 // no lane is served
		w.produceOne()
		w.run(time.Duration(2+4*(step%2)) * laneStep)
		w.retry(badKey)
		w.consumers[0].join()
		w.run(10 * time.Second)
		merges += w.noticed(event.LanesMerged)
		w.oldTo = 0
		w.run(10 * time.Second)
		w.requireWaiting()
	}
	require.Positive(t, merges)
}
