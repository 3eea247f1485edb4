package ranges_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// busyWorld is a split group whose members also commit the whole partitions of the topic u.
type busyWorld struct {
	*watchdogWorld
	offset int64 // of each partition of u
}

const busyPartitions = 3

func newBusyWorld(t *testing.T, app application) *busyWorld {
	w := &busyWorld{watchdogWorld: newWatchdogWorld(t, "g", app)}
	w.topic("u", 2, busyPartitions)
	for p := range int32(busyPartitions) {
		w.logOf("u", p)[1] = 1 << 20
	}
	w.topics = []string{"t", "u"}
	w.split()
	return w
}

// work advances the partitions of u by rate records a second, and lag records behind the log end.
func (w *busyWorld) work(d time.Duration, rate, lag int64) {
	for range d / time.Second {
		w.offset += rate
		for _, c := range w.consumers {
			for p := range int32(busyPartitions) { // only the owner's commit succeeds
				partitions := []image.OffsetPartition{{Partition: p, Offset: w.offset, LeaderEpoch: -1}}
				w.do(&event.Commit{
					Req: w.Request("commit"), Version: 8, Group: w.group, MemberID: c.id, Generation: c.generation, Retention: -1,
					Topics: []image.OffsetTopic{{Name: "u", ID: image.TopicID{15: 2}, Partitions: partitions}}, Ends: []int64{w.offset + lag},
				})
			}
		}
		w.run(time.Second)
	}
}

// neglects provoke a warning each, by its cause.
var neglects = map[string]func(*busyWorld){
	"unfetched": func(w *busyWorld) {
		w.setMode(lane.NoMerge)
		w.app.skips = skipsAll
		w.keep(1)
	},
	"merged_stall": func(w *busyWorld) {
		w.app.skips = func(number int32) bool { return number == 0 }
		w.merge()
	},
	"lane_stalled": func(w *busyWorld) {
		w.consumers[0].app = &application{skips: skipsAll}
		w.run(5 * time.Second)
		w.keep(1)
		w.consumers[0].app, w.consumers[0].silent = w.app, true
		w.setMode(lane.Off)
	},
}

func TestWarningsWaitForAMemberThatWorksThroughAnotherBacklog(t *testing.T) {
	for cause, neglect := range neglects {
		for name, then := range map[string]func(*busyWorld){
			"it catches up":         func(w *busyWorld) { w.work(90*time.Second, 1000, 10) },
			"its commits stay":      func(w *busyWorld) { w.work(90*time.Second, 0, 1000) },
			"the backlog stays too": func(w *busyWorld) { w.work(trust.LongPatience-time.Minute, 10, 1000) },
		} {
			t.Run(cause+" until "+name, func(t *testing.T) {
				w := newBusyWorld(t, application{})
				neglect(w)
				w.work(2*time.Minute, 10, 1000)
				w.requireFindings()
				require.Zero(t, w.noticed(event.LanesWarning))
				then(w)
				w.requireFindings("warning " + cause)
			})
		}
	}
}

func TestAnotherBacklogDoesNotDelayAFallBack(t *testing.T) {
	w := newBusyWorld(t, application{skips: skipsLanes, interval: time.Second})
	w.keep(3)
	w.work(45*time.Second, 10, 1000)
	w.requireFindings("fell_back unfetched")
}

// A client waits for a frozen daemon until its request times out.
func TestWarningsWaitWhileADaemonIsGone(t *testing.T) {
	for cause, neglect := range neglects {
		for name, staysGone := range map[string]bool{"it returns": false, "it stays gone": true} {
			t.Run(cause+", "+name, func(t *testing.T) {
				w := newBusyWorld(t, application{})
				w.daemonGone = true
				neglect(w)
				w.run(2 * time.Minute)
				w.daemonGone = staysGone
				w.run(10 * time.Second)
				w.requireNoBlame()
				if staysGone {
					w.run(trust.LongPatience - 3*time.Minute)
				}
				w.run(90 * time.Second)
				w.requireFindings("warning " + cause)
			})
		}
	}
}

// A client fetches a new lane only when it has handed out the records of its last response from that broker.
func TestUnfetchedWaitsForAMemberThatWorksThroughAnotherLane(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{})
	w.setMode(lane.NoMerge)
	w.end = -1
	w.split()
	run := func(d time.Duration) {
		for range d / time.Second {
			w.end = int64(len(w.keys))
			w.run(time.Second)
		}
	}
	ignored := slices.Max(slices.Collect(maps.Keys(w.consumers[1].positions)))
	w.app.skips = func(number int32) bool { return number == ignored }
	w.rate, w.batchTime = 10, time.Second
	w.keep(1)
	run(time.Minute)
	w.requireNoBlame()

	w.rate, w.batchTime = 1, 0
	run(2 * time.Minute) // a turn comes first
	w.requireFindings("warning unfetched")
}
