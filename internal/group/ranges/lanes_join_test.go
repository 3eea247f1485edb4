package ranges_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

const longPoll = 15 * time.Second

// inLongPoll has one member on a backlog, which has finished some polls and begun the next.
func inLongPoll(t *testing.T, partitions int32, polls int) *laneWorld {
	t.Helper()
	w := newLaneWorld(t)
	w.topic("t", 1, partitions)
	for p := range partitions {
		w.logOf("t", p)[1] = 0
	}
	w.rate, w.batchTime = 0, longPoll
	w.burst(1000)
	w.add(1)
	w.run(time.Duration(polls)*longPoll + 5*time.Second)
	return w
}

func TestAddedMembersGetLanesWhenThePresentPollEnds(t *testing.T) {
	for _, partitions := range []int32{1, 3} {
		for _, polls := range []int{0, 1, 3} {
			t.Run(fmt.Sprint(partitions, " partitions after ", polls, " polls"), func(t *testing.T) {
				w := inLongPoll(t, partitions, polls)
				w.add(5)
				w.run(w.consumers[0].busyUntil.Sub(w.Now) + 4*laneStep) // less than a heartbeat
				if partitions > 1 && polls == 0 {
					w.run(time.Second) // the empty partitions were split first, and their members learn of further lanes by a heartbeat
				}
				require.NotNil(t, w.part(0).Lanes)
				require.Equal(t, 6, w.working(), w.picture())
				w.batchTime = 0
				w.run(longPoll)
				require.Zero(t, w.finish())
			})
		}
	}
}

func TestARebalanceIsCalledOffOnlyForNewMembersThatNeedLanes(t *testing.T) {
	for name, change := range map[string]func(*laneWorld){
		"lanes are off":       func(w *laneWorld) { w.setMode(lane.Off) },
		"a member has left":   func(w *laneWorld) { w.keep(1) },
		"a member has joined": func(w *laneWorld) { w.consumers[1].join() },
	} {
		t.Run(name, func(t *testing.T) {
			w := inLongPoll(t, 3, 0)
			w.add(1)
			w.run(longPoll)
			generations := w.noticed(event.GenerationBegun)
			w.add(1)
			require.False(t, w.image().IsRange(), "each member has a partition")
			change(w)
			w.add(3)
			require.False(t, w.image().IsRange())
			w.run(longPoll)
			require.Greater(t, w.noticed(event.GenerationBegun), generations)
		})
	}
}

func TestASinkBehindItsCommitsIsFoundWithoutAClassicRebalance(t *testing.T) {
	w := newLookWorld(t, application{interval: longPoll, seek: func(number int32, committed int64) int64 {
		require.Zero(t, number, "it has no stored offset of a lane")
		return max(0, committed-20)
	}})
	w.begin()
	w.grow(3, w.app)
	require.Equal(t, 1, w.noticed(event.GenerationBegun))
	w.requireFindings("withheld first_fetch")
}
