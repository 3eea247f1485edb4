package ranges_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// inBothProtocols runs a test with four eager and with four cooperative members on fenced lanes, which commit every three seconds.
func inBothProtocols(t *testing.T, test func(t *testing.T, w *watchdogWorld), options ...func(*group.Config)) {
	for _, cooperative := range []bool{false, true} {
		t.Run(fmt.Sprint("cooperative=", cooperative), func(t *testing.T) {
			w := &watchdogWorld{laneWorld: newLaneWorld(t, append(options, fenced)...), app: &application{interval: 3 * time.Second}}
			w.cooperative = cooperative
			w.split()
			test(t, w)
		})
	}
}

// fallBehind lets a backlog grow for a member, and returns one of its lanes.
func (c *plainConsumer) fallBehind() (number int32) {
	c.busyUntil = c.w.Now.Add(2 * time.Second)
	c.w.run(2*time.Second - laneStep)
	return slices.Min(slices.Collect(maps.Keys(c.positions)))
}

// runAhead returns when the members have processed records that they have not committed.
func (w *watchdogWorld) runAhead() {
	for _, c := range w.consumers {
		c.commitAt = w.Now.Add(3 * time.Second)
	}
	w.run(2 * time.Second)
}

func TestASeekAtAnyTimeSkipsNothing(t *testing.T) {
	for name, prepare := range map[string]func(*plainConsumer){
		"found by its commit": func(c *plainConsumer) { c.commitAt = c.w.Now },
		"found by its fetch":  func(c *plainConsumer) { c.silent = true },
	} {
		t.Run(name, func(t *testing.T) {
			inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
				c := w.consumers[2]
				c.positions[c.fallBehind()] = int64(len(w.keys))
				prepare(c)
				w.run(15 * time.Second)
				w.requireFindings("fell_back skip")
				require.Nil(t, w.part(0).Lanes)
				c.silent = false
				w.finish()
			})
		})
	}
}

func TestATransactionAboveTheMarkIsRefused(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
		c := w.consumers[2]
		number := c.fallBehind()
		require.Equal(t, image.None, c.transact(map[int32]int64{number: c.positions[number]}, image.TxnCommitted))
		require.Equal(t, image.IllegalGeneration, c.transact(map[int32]int64{number: int64(len(w.keys))}, image.TxnAborted))
		w.run(15 * time.Second)
		w.requireFindings("fell_back skip")
		w.finish()
	})
}

func TestSeeksThatSkipNothingAreLegal(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
		c := w.consumers[2]
		number := c.fallBehind()
		reached := c.positions[number]
		c.positions[number] = reached - 100
		c.commit()
		c.positions[number] = reached
		c.commit()
		require.GreaterOrEqual(t, w.committed(number), reached, "back, and forward again")

		l, _ := w.table().Lane(number)
		for c.positions[number] = w.next(l.Range, reached); c.positions[number] == reached; c.positions[number] = w.next(l.Range, reached) {
			w.run(laneStep)
			reached = c.positions[number]
		}
		c.commit()
		require.Equal(t, c.positions[number], w.committed(number), "over the records of other lanes")
		w.run(15 * time.Second)
		w.requireFindings()
		require.Equal(t, 4, w.working())
		require.Zero(t, w.finish())
	})
}

func TestForceLiftsTheFence(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
		w.setSwitch(lane.On, lane.Options{Force: true})
		w.unordered = true
		c := w.consumers[2]
		number, end := c.fallBehind(), int64(len(w.keys))
		c.positions[number] = end
		w.run(10 * time.Second)
		require.Greater(t, w.committed(number), end)
		w.setSwitch(lane.On, lane.Options{})
		w.run(10 * time.Second)
		w.requireFindings()
		require.Equal(t, 4, w.working())
	})
}

func TestAnElectionLosesNoMark(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
		joins := w.joins
		for range 3 {
			w.runAhead()
			w.gateway.prove(nil) // the old leader takes the runs with it
			w.Failover(true)
			w.run(4 * time.Second)
		}
		require.Equal(t, joins, w.joins)
		w.requireFindings()
		require.Zero(t, w.finish())
	})
}

func TestALostMarkRepeatsOnlyUncommittedRecords(t *testing.T) {
	for name, crash := range map[string]func(*watchdogWorld){
		"a gateway": func(w *watchdogWorld) { w.startGateway() },
		"the leader": func(w *watchdogWorld) {
			w.startGateway()
			w.Failover(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
				w.runAhead()
				uncommitted := len(w.keys) - int(w.committed(0))
				crash(w)
				w.run(15 * time.Second)
				w.requireFindings()
				require.Equal(t, 4, w.working())
				require.NotZero(t, w.gateway.refusals, "a commit that is not stored was acknowledged")
				repeats := w.finish()
				require.NotZero(t, repeats)
				require.LessOrEqual(t, repeats, uncommitted)
			})
		})
	}
}

func TestASeekAfterAnElectionSkipsNothing(t *testing.T) {
	inBothProtocols(t, func(_ *testing.T, w *watchdogWorld) {
		w.Failover(true)
		c := w.consumers[2]
		c.positions[c.fallBehind()] = int64(len(w.keys))
		w.run(15 * time.Second)
		w.requireFindings() // the leader cannot tell that from a lost mark
		c.positions[c.fallBehind()] = int64(len(w.keys))
		w.run(15 * time.Second)
		w.finish()
	})
}

func TestOwnOffsetsSurviveALostMark(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
		w.setMode(lane.NoMerge)
		w.app.store = make(map[int32]int64)
		w.runAhead()
		w.startGateway()
		w.Failover(true)
		w.run(20 * time.Second)
		w.requireFindings()
		require.Equal(t, 4, w.working())
		w.finish()
	})
}

func TestOwnOffsetsPassFromMemberToMember(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
		w.setMode(lane.NoMerge)
		w.app.store = make(map[int32]int64)
		w.runAhead()
		w.gateway.prove(nil)
		w.consumers[3].silent = true
		w.keep(3)
		w.run(15 * time.Second)
		w.requireFindings()
		require.NotNil(t, w.part(0).Lanes)
		w.finish()
	})
}

func TestAReaderBesideTheMemberEndsNoLanes(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
		c := w.consumers[2]
		number := c.fallBehind()
		l, _ := w.table().Lane(number)
		c.busyUntil = w.Now.Add(10 * time.Second)
		for range 80 {
			w.run(laneStep)
			require.Equal(t, mark.Refused, w.gateway.fetch("reader", lane.Client(c.client), l, int64(len(w.keys))).Admission)
			require.Equal(t, mark.Admitted, w.gateway.fetch("other", lane.Client{ID: "other", Host: "/h"}, l, int64(len(w.keys))).Admission)
		}
		w.run(15 * time.Second)
		w.requireFindings()
		require.Zero(t, w.finish())
	})
}

func TestTheFenceBeginsWithoutARepeatWhenTheClusterReachesV2(t *testing.T) {
	var reached version.Version
	inBothProtocols(t, func(t *testing.T, w *watchdogWorld) {
		joins := w.joins
		w.runAhead()
		w.startGateway() // the last one has been a daemon of v0.5.0
		reached = version.V2
		w.run(10 * time.Second)
		require.Equal(t, joins, w.joins)

		c := w.consumers[2]
		c.positions[c.fallBehind()] = int64(len(w.keys))
		w.run(15 * time.Second)
		w.finish()
	}, func(c *group.Config) {
		reached = version.V1
		c.ClusterVersion = func() version.Version { return reached }
	})
}

func TestClientsThatResumeAfterTheirCommitPassTheFence(t *testing.T) {
	w := &watchdogWorld{laneWorld: newLaneWorld(t, fenced), app: &application{}}
	w.lastProcessed = true
	w.split()
	w.start(2, w.app)
	w.run(15 * time.Second)
	w.requireFindings()
	require.Equal(t, 6, w.working())
}
