package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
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

func TestAConsumerThatResumesAfterItsCommitGetsAParkedRecordAtTheLogStart(t *testing.T) {
	w := newLaneWorld(t, func(c *group.Config) { c.Lanes.Inspects = true })
	w.lastProcessed = true
	w.inspect = func(in *event.Inspection) {
		in.Complete, in.Unguarded = true, true
		for i := range in.Holdings {
			h := &in.Holdings[i]
			h.Own, h.Version = true, 11
			h.Fetched, h.Last = true, h.Committed+1
			h.FirstKnown, h.First = true, h.High
		}
	}
	w.add(1)
	w.run(10 * time.Second)
	w.park(badKey)
	w.run(20 * time.Second)
	require.True(t, w.Leader.Image().LaneTrust(w.group).ResumesAfter)
	w.processed[w.firstWaiting()] = 1 // retention takes it
	w.logOf("t", 0)[0] = w.firstWaiting()
	w.run(10 * time.Second)
	require.Equal(t, 1, w.noticed(event.ParkedRecordsGone))
	require.Equal(t, w.firstWaiting()-1, w.image().Parked()[0].Committed)
	w.retry(badKey)
	w.run(20 * time.Second)
	w.requireWaiting()
}
