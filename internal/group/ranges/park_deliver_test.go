package ranges_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// deliverTwo has the first two waiting records of badKey delivered, and returns the offset of the third.
func (w *laneWorld) deliverTwo(d time.Duration) (third int64) {
	w.T.Helper()
	second := w.firstWaiting() + laneKeys
	require.Zero(w.T, w.changePark(event.ChangePark{Op: image.OpDeliver, Slot: slotOf(badKey), To: second + 1, For: d}))
	return second + laneKeys
}

func TestRecordsBeforeASkippedOneAreDelivered(t *testing.T) {
	for name, meanwhile := range map[string]func(*laneWorld){
		"nothing":     func(*laneWorld) {},
		"an election": func(w *laneWorld) { w.requireRestorable(); w.Failover(true) },
		"a deploy":    func(w *laneWorld) { w.run(5 * time.Second); w.keep(0); w.add(2) },
		"a long wait": func(w *laneWorld) { w.run(5 * time.Second); w.requireSteady(); w.requireSteady() },
	} {
		for _, members := range []int{1, 3} {
			t.Run(fmt.Sprint(name, members), func(t *testing.T) {
				w := parkedWorld(t, members)
				bad := w.deliverTwo(time.Hour)
				meanwhile(w)
				w.run(10 * time.Second)
				require.Equal(t, bad, w.firstWaiting())
				w.requireWaiting(badKey)
				skip := event.ChangePark{Op: image.OpSkip, Slot: slotOf(badKey), From: bad - 1, To: bad + 1}
				w.requireRefusal(skip, "released")

				require.Zero(t, w.changePark(event.ChangePark{Op: image.OpDeliver, Slot: slotOf(badKey)}))
				w.run(3 * time.Second)
				require.Zero(t, w.changePark(skip))
				w.processed[bad]++
				require.Zero(t, w.finish())
			})
		}
	}
}

func TestADeliveryExpiresBeforeItsHold(t *testing.T) {
	w := parkedWorld(t, 1)
	bad := w.deliverTwo(10 * time.Second)
	w.run(13 * time.Second)
	require.False(t, w.describe().Parked[0].Revoking)
	require.NotEmpty(t, w.table().Holds)
	w.requireSteady()
	require.Empty(t, w.table().Holds)
	require.Equal(t, bad, w.firstWaiting())
}

func TestADeliveryWaitsUntilAllDaemonsHaveItsHold(t *testing.T) {
	w := parkedWorld(t, 1)
	w.deliverTwo(time.Minute)
	for range 30 { // no survey is answered
		w.consumers[0].step()
		w.pass(laneStep)
	}
	require.False(t, w.describe().Parked[0].Revoking)
	w.run(3 * time.Second)
	require.True(t, w.describe().Parked[0].Revoking)
}

func TestAnOffsetOfTheWholePartitionPassesNoHeldRecord(t *testing.T) {
	w := parkedWorld(t, 1)
	bad := w.deliverTwo(time.Minute)
	w.run(5 * time.Second)
	w.consumers[0].commitOffsets(map[int32]int64{0: int64(len(w.keys)) - 1})
	require.LessOrEqual(t, w.describe().Parked[0].Committed, bad)
}

func TestADeliveryIsRefusedWithAReason(t *testing.T) {
	deliver := event.ChangePark{Op: image.OpDeliver, Slot: slotOf(badKey), To: 1300, For: time.Minute}
	workers, _, _ := parkedWorkers(t)
	workers.requireRefusal(deliver, "workers fetch")
	w := runningWorld(t, 1)
	w.requireRefusal(deliver, "is not parked")
	w.park(badKey)
	w.keep(0)
	w.requireRefusal(deliver, "start the consumers")
}
