package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

func TestTheWatchdogFallsBackIfNoLaneIsCommitted(t *testing.T) {
	for name, test := range map[string]struct {
		group string
		app   application
		event func(*watchdogWorld)
	}{
		"elects by partition":   {"g", application{elects: true}, func(*watchdogWorld) {}},
		"in Connect":            {"connect-sink", application{elects: true}, func(*watchdogWorld) {}},
		"commits across no gap": {"g", application{contiguous: true}, func(*watchdogWorld) {}},
		"an election":           {"g", application{elects: true}, func(w *watchdogWorld) { w.Failover(true) }},
		"all members restart": {"connect-sink", application{elects: true}, func(w *watchdogWorld) {
			for _, c := range w.consumers {
				c.silent = true
			}
			w.keep(0)
			w.start(1, w.app)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatchdogWorld(t, test.group, test.app)
			w.split()
			var early []string
			if test.app.contiguous {
				early = []string{"warning gaps"}
			}
			w.requireFindings(early...)
			test.event(w)
			w.run(50 * time.Second)
			w.requireWhole()
			w.Failover(true)
			w.finish()
			w.requireWhole()
			w.requireFindings(append(early, "fell_back uncommitted")...)
			require.Equal(t, 1, w.noticed(event.LanesFellBack))

			saved := make(grouptest.Copy)
			grouptest.Materialise(w.Leader, saved)
			require.Equal(t, w.Leader.Hash(), grouptest.Rebuilt(saved, w.Config).Hash())
		})
	}
}

func TestTheWatchdogFallsBackIfNoLaneIsFetched(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{skips: skipsLanes, interval: time.Second})
	w.split()
	w.run(35 * time.Second)
	w.requireWhole()
	w.requireFindings("fell_back unfetched")
	require.Zero(t, w.finish())
	require.Zero(t, w.describe().Lanes.Repeated)

	w.app.skips = nil
	w.run(trust.FirstBackoff - time.Minute)
	w.requireWhole()
	w.run(90 * time.Second)
	require.Equal(t, 4, w.working())
	w.requireFindings()
}

func TestTheWatchdogKeepsTheStartOfAPartitionThatWasSplitEmpty(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{skips: skipsLanes})
	w.rate = 0
	w.start(3, w.app)
	for _, c := range w.consumers {
		c.silent = true
	}
	w.run(time.Minute)
	require.Equal(t, 3, w.working(), "without a backlog nothing stalls")
	w.rate = 1
	w.run(45 * time.Second)
	w.requireWhole()
	require.Zero(t, w.committed(0), "a reset to the log end would skip the backlog")
}

func TestTheWatchdogMovesUnfetchedLanesToMembersThatFetch(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{})
	w.setMode(lane.NoMerge)
	w.start(1, &application{skips: skipsLanes})
	w.run(3 * time.Second)
	w.split()
	w.run(40 * time.Second)
	require.Empty(t, w.consumers[0].positions)
	w.requireFindings("fell_back unfetched")
	require.Zero(t, w.finish())

	w.keep(1)
	w.run(10 * time.Second)
	require.NotNil(t, w.part(0).Lanes, "the finding must not force a merge")
}

func TestTheWatchdogOnlyWarnsIfAMergeCouldHarm(t *testing.T) {
	for name, s := range map[string]lane.Switch{"--no-merge": {Mode: lane.NoMerge}, "--force": {Mode: lane.On, Options: lane.Options{Force: true}}} {
		t.Run(name, func(t *testing.T) {
			w := newWatchdogWorld(t, "connect-sink", application{elects: true})
			w.setSwitch(s.Mode, s.Options)
			w.split()
			w.run(40 * time.Second)
			w.app.elects = false
			w.Failover(true)
			w.run(5 * time.Second)
			require.Equal(t, 4, w.working())
			w.requireFindings("warning uncommitted")
			require.Contains(t, w.describe().Lanes.Notes[0], name)
			w.keep(0)
			w.requireFindings()
		})
	}
	t.Run("committed records would repeat", func(t *testing.T) {
		w := newWatchdogWorld(t, "g", application{})
		w.start(1, &application{skips: skipsLanes})
		w.run(3 * time.Second)
		w.split()
		w.keep(1)
		w.run(time.Minute)
		w.requireFindings("warning unfetched")
		w.consumers[0].app = w.app
		require.Zero(t, w.finish())
	})
}

func TestTheWatchdogCallsAFallBackOffAtACommit(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{})
	w.begin()
	w.app.interval = time.Hour
	w.split()
	w.run(time.Minute)
	require.Equal(t, 1, w.noticed(event.LanesFellBack))
	require.Zero(t, w.noticed(event.LanesMerged)+w.noticed(event.LanesRepeat))
	require.Equal(t, 4, w.working())
	w.requireFindings()
}

func TestTheWatchdogLeavesSoundGroupsAlone(t *testing.T) {
	for name, test := range map[string]struct {
		app  application
		play func(*watchdogWorld)
	}{
		"a long commit interval": {application{interval: 90 * time.Second, careless: true}, (*watchdogWorld).split},
		"an unknown interval": {application{interval: time.Hour}, func(w *watchdogWorld) {
			w.start(1, w.app)
			w.run(3 * time.Second)
			w.split()
		}},
		"loads state first": {application{loadTime: 40 * time.Second}, (*watchdogWorld).split},
		"paused before the split": {application{}, func(w *watchdogWorld) {
			w.begin()
			w.app.skips = skipsAll
			w.run(10 * time.Second)
			w.split()
		}},
		"paused, and rebalanced": {application{}, func(w *watchdogWorld) {
			w.split()
			w.app.skips = skipsAll
			w.keep(2)
		}},
		"hangs with a prefetch": {application{}, func(w *watchdogWorld) {
			w.split()
			w.app.elects = true
			w.Failover(true)
		}},
		"commits its last record, and the topic is quiet": {application{}, func(w *watchdogWorld) {
			w.lastProcessed = true
			w.begin()
			w.rate = 0
			w.split()
		}},
		"a slow key": {application{}, func(w *watchdogWorld) {
			w.slowKey = 3
			w.split()
		}},
		"a slow broker": {application{}, func(w *watchdogWorld) {
			w.split()
			w.lookupTime = 8 * time.Second
		}},
		"a daemon is down": {application{skips: skipsLanes}, func(w *watchdogWorld) {
			w.daemonDown = true
			w.split()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatchdogWorld(t, "g", test.app)
			test.play(w)
			w.run(80 * time.Second)
			require.Zero(t, w.noticed(event.LanesFellBack), "%q", w.describe().Lanes.Notes)
			require.NotNil(t, w.part(0).Lanes)
		})
	}
}

func TestTheWatchdogPardonsAPauseThatBeganWithTheSplit(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{skips: skipsLanes})
	w.split()
	w.app.skips = skipsAll
	w.run(70 * time.Second)
	w.requireWhole()
	w.app.skips = nil
	w.run(20 * time.Second)
	require.Equal(t, 4, w.working())
	require.Zero(t, w.finish())
}

func TestTheWatchdogWithholdsLanesFromASinkWithAControlGroup(t *testing.T) {
	w := newWatchdogWorld(t, "connect-sink", application{})
	w.rate = 0
	w.start(3, w.app)
	for _, c := range w.consumers {
		c.silent = true
	}
	w.run(15 * time.Second)
	w.requireWhole() // or no task would be elected, and start the control group

	w.do(&event.Commit{Req: w.Request("commit"), Version: 8, Group: "connect-sink-coord", Generation: -1, Retention: -1, Topics: []image.OffsetTopic{
		{Name: "t", ID: w.id, Partitions: []image.OffsetPartition{{LeaderEpoch: -1}}},
	}})
	w.rate = 1
	for _, c := range w.consumers {
		c.silent = false
	}
	w.run(15 * time.Second)
	require.Zero(t, w.noticed(event.LanesSplit))
	w.requireFindings("withheld election")

	w.setSwitch(lane.On, lane.Options{Force: true})
	w.run(15 * time.Second)
	require.Equal(t, 3, w.working())
	w.requireFindings("warning election")
}

// merge leaves one member, and waits until it has the whole partition.
func (w *watchdogWorld) merge() {
	w.T.Helper()
	w.keep(1)
	for range 600 {
		if _, whole := w.consumers[0].positions[0]; whole {
			return
		}
		w.run(laneStep)
	}
	require.Fail(w.T, "no merge", "%q", w.describe().Lanes.Notes)
}

func TestTheWatchdogNotesAMergedPartitionThatIsNotFetched(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{})
	w.split()
	w.app.skips = func(number int32) bool { return number == 0 }
	w.merge()
	w.Failover(true)
	w.run(25 * time.Second)
	w.requireFindings("warning merged_stall")
}

func TestTheWatchdogStopsMergingAfterARewind(t *testing.T) {
	for name, byCommits := range map[string]bool{"seen in a fetch": false, "seen in commits": true} {
		t.Run(name, func(t *testing.T) {
			w := newWatchdogWorld(t, "g", application{store: map[int32]int64{}})
			w.daemonDown = byCommits
			w.split()
			w.merge()
			w.consumers[0].silent = !byCommits
			w.run(3 * time.Second)
			w.consumers[0].silent = false
			repeats := w.finish()
			require.NotZero(t, repeats)

			w.keep(0)
			w.Failover(true)
			w.setMode(lane.On)
			w.requireFindings("warning rewind")
			w.rate = 1
			w.start(4, w.app)
			w.run(20 * time.Second)
			w.finish()
			w.keep(1)
			require.Equal(t, repeats, w.finish())
			require.Equal(t, 1, w.noticed(event.LanesMerged))

			w.setMode(lane.Off)
			w.run(5 * time.Second)
			w.setMode(lane.On)
			w.requireFindings()
		})
	}
}

func TestTheWatchdogTellsARewindFromOtherLowOffsets(t *testing.T) {
	w := newWatchdogWorld(t, "g", application{})
	w.split()
	w.finish()
	w.merge()
	for range 3 {
		w.consumers[0].commitOffsets(map[int32]int64{0: 7})
		w.run(time.Second)
	}
	w.requireFindings()

	w.keep(0)
	w.do(&event.Commit{Req: w.Request("reset"), Version: 8, Group: w.group, Generation: -1, Retention: -1, Topics: []image.OffsetTopic{
		{Name: "t", ID: w.id, Partitions: []image.OffsetPartition{{Offset: 1, LeaderEpoch: -1}}},
	}})
	w.start(1, w.app)
	require.NotZero(t, w.finish())
	w.requireFindings()
}

// A rebalance makes a member that does not commit at a revocation repeat one commit interval at most.
func TestAttemptsToMergeRepeatNoMoreThanOneRebalance(t *testing.T) {
	const interval = 10 * time.Second
	for phase := range 5 {
		w := newWatchdogWorld(t, "g", application{interval: interval, careless: true})
		w.split()
		w.setMode(lane.NoMerge)
		w.keep(1)
		w.run(2*interval + time.Duration(phase)*interval/5)
		for i, n := range w.processed {
			w.processed[i] = min(n, 1)
		}
		w.setMode(lane.On)
		w.run(2 * time.Minute)
		w.requireWhole()
		require.LessOrEqual(t, w.finish(), int(interval/laneStep))
	}
}
