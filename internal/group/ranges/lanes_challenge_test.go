package ranges_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// newLateWorld has four members and more than a thousand committed records. Lanes are still off, and the leader has seen no grant.
func newLateWorld(t *testing.T, cooperative bool, app application, options ...func(*group.Config)) *lookWorld {
	t.Helper()
	w := newLookWorld(t, app, options...)
	w.cooperative, w.rate = cooperative, 10
	w.idPrefix = app.idPrefix
	w.setMode(lane.Default)
	w.grow(4, w.app)
	w.rate = 5
	w.Failover(true)
	return w
}

// eachMemberKind runs a test with members that are eager, cooperative, and eager without losing their positions.
func eachMemberKind(t *testing.T, app application, test func(w *lookWorld)) {
	for _, name := range []string{"eager", "cooperative", "keeps its position"} {
		t.Run(name, func(t *testing.T) {
			app.keepsPosition = name == "keeps its position"
			test(newLateWorld(t, name == "cooperative", app))
		})
	}
}

func (w *lookWorld) chosen() int64 {
	if h := w.table().ChallengeOf(w.group, 0); h != nil {
		return h.Offset
	}
	return 0
}

// reachChosen switches lanes on, and returns the owner once it sits at the chosen offset. No inspection shows that until answer is called.
func (w *lookWorld) reachChosen() (owner *plainConsumer, answer func()) {
	w.inspect = func(in *event.Inspection) {
		w.answerInspection(in)
		for i := range in.Holdings {
			if h := &in.Holdings[i]; h.Chosen > 0 && h.First == h.Chosen {
				h.FirstKnown = false
			}
		}
	}
	w.setMode(lane.On)
	owner = w.consumers[0]
	w.runUntil(func() bool { return w.chosen() > 0 && owner.positions[0] == w.chosen() })
	return owner, func() { w.inspect = w.answerInspection }
}

func (w *lookWorld) requireLanesWithoutHarm() {
	w.T.Helper()
	w.runUntil(func() bool { return w.working() == 4 })
	require.Zero(w.T, w.finish(), "repeated records")
	w.requireFindings()
	require.Empty(w.T, w.table().Holds)
}

func (w *lookWorld) requireNote(part string) {
	w.T.Helper()
	require.Contains(w.T, strings.Join(w.describe().Lanes.Notes, "\n"), part)
}

func TestAMemberThatFollowsOffsetFetchPassesOnce(t *testing.T) {
	eachMemberKind(t, application{}, func(w *lookWorld) {
		_, answer := w.reachChosen()
		answer()
		w.requireLanesWithoutHarm()

		w.keep(1)
		w.runUntil(func() bool { return !w.isSplit() })
		w.Failover(true)
		w.rate = 5
		w.start(3, w.app)
		w.runUntil(func() bool {
			require.Zero(w.T, w.chosen(), "a second challenge")
			return w.working() == 4
		})
	})
}

func TestAMemberThatBeginsElsewhereKeepsItsGroupWhole(t *testing.T) {
	for name, app := range map[string]func() application{
		"its own offsets agree": func() application { return application{store: map[int32]int64{}} },
		"it never asks":         func() application { return application{neverAsks: true} },
		"it goes back":          func() application { return application{seek: func(_ int32, at int64) int64 { return max(0, at-1) }} },
	} {
		t.Run(name, func(t *testing.T) {
			for _, cooperative := range []bool{false, true} {
				w := newLateWorld(t, cooperative, app())
				w.setMode(lane.On)
				for range 300 {
					w.run(laneStep)
					require.False(t, w.isSplit())
				}
				w.requireFindings("withheld first_fetch")
				require.Empty(t, w.table().Holds)
				require.Zero(t, w.noticed(event.LanesSplit))
				require.Less(t, w.finish(), 50, "it has got records from the chosen offset")
			}
		})
	}
}

func TestAMemberThatResumesAfterItsCommitIsRefusedAndKnown(t *testing.T) {
	w := newLookWorld(t, application{})
	w.lastProcessed = true
	w.begin()
	w.grow(3, w.app)
	w.requireFindings("withheld first_fetch")
	require.True(t, w.Leader.Image().LaneTrust(w.group).ResumesAfter)
	require.Equal(t, 1, slices.Max(w.processed))
}

func TestOwnOffsetsPassWithNoMergeUnlessTheyAreBehind(t *testing.T) {
	w := newLateWorld(t, false, application{store: map[int32]int64{}})
	w.setMode(lane.On)
	w.run(15 * time.Second)
	w.requireFindings("withheld first_fetch")
	w.setMode(lane.NoMerge)
	w.requireLanesWithoutHarm()
	require.False(t, w.Leader.Image().LaneTrust(w.group).Resumed, "the pass must not outlast --no-merge")

	w = newLateWorld(t, false, application{})
	w.app.seek = func(int32, int64) int64 { return w.committed(0) - 20 }
	w.setMode(lane.NoMerge)
	w.run(15 * time.Second)
	w.requireFindings("withheld first_fetch")
}

func TestAnEmptyPartitionSparesNoOtherItsChallenge(t *testing.T) {
	for _, cooperative := range []bool{false, true} {
		w := newLookWorld(t, application{interval: longPoll, onlyProgress: true, seek: func(number int32, committed int64) int64 {
			require.False(t, number > 1 && committed > 0, "it has no stored offset of a lane")
			return max(0, committed-20)
		}})
		w.topic("t", 1, 2)
		w.logOf("t", 0)[1], w.logOf("t", 1)[1] = 0, 0
		w.spreads, w.cooperative = true, cooperative
		w.start(2, w.app)
		w.run(4 * longPoll)
		w.consumers[0].busyUntil = w.Now.Add(5 * time.Second) // the owner of the empty partition is quicker
		w.grow(2, w.app)
		require.NotNil(t, w.part(1).Lanes)
		require.Nil(t, w.part(0).Lanes)
		w.requireFindings("withheld first_fetch")
	}
}

// With --force a group is split without any test, so no release can be faster.
func TestAChallengeCostsOneHeartbeatAndNoPoll(t *testing.T) {
	for _, test := range []struct {
		cooperative bool
		clientID    string
		rejoins     int // of the owner, beyond those with --force
	}{
		{false, "eager", 1},
		{true, "cooperative", 2}, // the second follows the revocation at once
		{false, "kafka-python-2.3.3", 2},
	} {
		var took [2]time.Duration
		var joins [2]int
		for i, force := range []bool{true, false} {
			w := newLateWorld(t, test.cooperative, application{idPrefix: test.clientID, keepsPosition: strings.HasPrefix(test.clientID, "kafka-python")})
			owner, began := w.consumers[0], w.Now
			w.setSwitch(lane.On, lane.Options{Force: force})
			handled, generation := -1, owner.generation
			w.runUntil(func() bool {
				if owner.generation != generation {
					generation = owner.generation
					joins[i]++
					if joins[i] == 1 { // before that, --force also spares the wait for facts
						began = w.Now
					}
				}
				w.roundDue = w.roundDue || w.chosen() > 0 // the daemon hurries its rounds then, for which time has to pass
				if w.chosen() > 0 && handled < 0 {
					handled = owner.handled
				}
				require.True(t, handled < 0 || w.isSplit() || handled == owner.handled, "it got records of the whole partition")
				return w.working() == 4
			})
			took[i] = w.Now.Sub(began)
			require.Zero(t, w.finish())
		}
		t.Log(test.clientID, took, joins)
		heartbeats := test.rejoins
		if test.cooperative {
			heartbeats--
		}
		require.LessOrEqual(t, joins[1]-joins[0], test.rejoins, test.clientID)
		require.Less(t, took[1]-took[0], time.Duration(heartbeats+1)*time.Second, test.clientID)
	}
}

func TestNoEventInAChallengeRepeatsARecord(t *testing.T) {
	for name, event := range map[string]func(w *lookWorld){
		"an election":          func(w *lookWorld) { w.Failover(true) },
		"a long time in doubt": func(w *lookWorld) { w.run(40 * time.Second) },
		"lanes are disabled": func(w *lookWorld) {
			w.setMode(lane.Off)
			w.run(10 * time.Second)
			require.Greater(w.T, w.committed(0), int64(len(w.keys)-100), "the owner goes on")
			w.setMode(lane.On)
		},
		"the others leave, and the leader changes": func(w *lookWorld) {
			w.keep(1)
			w.Failover(true)
			w.run(10 * time.Second)
			require.Greater(w.T, w.committed(0), int64(len(w.keys)-100), "the owner goes on")
			w.start(3, w.app)
		},
		"the owner rejoins": func(w *lookWorld) { w.consumers[0].join() },
		"the owner leaves": func(w *lookWorld) {
			w.consumers = append(w.consumers[1:], w.consumers[0])
			w.keep(3)
			w.start(1, w.app)
		},
		"retention passes the chosen offset": func(w *lookWorld) {
			w.logOf("t", 0)[0] = w.chosen() + 10
			w.run(5 * time.Second)
			w.requireNote("the log has lost the offset")
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachMemberKind(t, application{}, func(w *lookWorld) {
				_, answer := w.reachChosen()
				event(w)
				answer()
				w.requireLanesWithoutHarm()
			})
		})
	}
}

func TestTheOthersWorkWhileTheOwnerIsStillAtTheChosenOffset(t *testing.T) {
	for name, event := range map[string]func(w *lookWorld){
		"nothing happens":    func(*lookWorld) {},
		"an election":        func(w *lookWorld) { w.Failover(true) },
		"lanes are disabled": func(w *lookWorld) { w.setMode(lane.Off) },
		"the others leave":   func(w *lookWorld) { w.keep(1) },
	} {
		t.Run(name, func(t *testing.T) {
			eachMemberKind(t, application{}, func(w *lookWorld) {
				owner, answer := w.reachChosen()
				chosen, handled := w.chosen(), owner.handled
				owner.beatAt = w.Now.Add(20 * time.Second)
				answer()
				w.runUntil(func() bool {
					return !slices.ContainsFunc(w.consumers[1:], func(c *plainConsumer) bool { return c.handled == 0 })
				})
				event(w)
				w.run(5 * time.Second)
				require.Equal(w.T, map[int32]int64{0: chosen}, owner.positions)
				require.Equal(w.T, handled, owner.handled)

				owner.beatAt = w.Now
				w.run(20 * time.Second)
				require.Zero(w.T, w.finish(), "repeated records")
				w.requireFindings()
				require.Empty(w.T, w.table().Holds)
			})
		})
	}
}

// The others get their lanes and leave before the owner has asked for its assignment, so the partition is whole again when it does.
func TestASplitThatIsUndoneAtOnceServesNoChosenOffset(t *testing.T) {
	w := newLateWorld(t, false, application{keepsPosition: true})
	owner, answer := w.reachChosen()
	w.runUntil(func() bool {
		return !slices.ContainsFunc(w.consumers[1:], func(c *plainConsumer) bool { return c.waitsFor == 0 })
	})
	w.run(2 * laneStep)
	for _, c := range w.consumers[1:] { // they process nothing, so the lanes stay level
		c.busyUntil = w.Now.Add(time.Minute)
	}
	answer()
	w.runUntil(func() bool { return owner.positions == nil })
	w.consumers = w.consumers[1:]
	w.runUntil(w.isSplit)
	w.consumers = slices.Insert(w.consumers, 0, owner)
	w.keep(1)
	w.consumers, w.rate = nil, 0
	w.runUntil(func() bool { return !w.isSplit() })
	w.consumers = []*plainConsumer{owner}
	require.Zero(t, w.finish(), "repeated records")
}

func TestTheChosenOffsetIsNeitherStoredNorShown(t *testing.T) {
	w := newLateWorld(t, false, application{})
	owner, _ := w.reachChosen()
	commit, chosen := w.committed(0), w.chosen()
	require.Less(t, chosen, commit)
	for name, f := range map[string]event.Fetch{
		"the daemon":     {},
		"another client": {ClientID: new("monitor"), ClientHost: owner.client.Host},
		"another host":   {ClientID: &owner.client.ID, ClientHost: "/elsewhere"},
		"another member": {ClientID: &owner.client.ID, ClientHost: owner.client.Host, Groups: []event.FetchGroup{{MemberID: &w.consumers[1].id}}},
		"all topics":     {ClientID: &owner.client.ID, ClientHost: owner.client.Host, Groups: []event.FetchGroup{{All: true}}},
	} {
		f.Req, f.Groups = w.Request("fetch"), append(f.Groups, event.FetchGroup{})[:1]
		f.Groups[0].Group, f.Groups[0].MemberEpoch = w.group, -1
		f.Groups[0].Topics = []image.PartitionSet{{Topic: "t", Partitions: []int32{0}}}
		w.do(f)
		require.Equal(t, commit, w.replies[f.Req].(event.FetchResult).Groups[0].Topics[0].Partitions[0].Offset, name)
	}
	for _, election := range []bool{false, true} {
		if election {
			w.Failover(true)
		}
		owner.commitOffsets(map[int32]int64{0: chosen})
		require.Equal(t, image.None, owner.transact(map[int32]int64{0: chosen}, image.TxnCommitted))
		owner.commitOffsets(map[int32]int64{0: commit + 1}) // after a reset
		require.Equal(t, image.IllegalGeneration, owner.transact(map[int32]int64{0: commit + 1}, image.TxnAborted))
		require.Equal(t, commit, w.committed(0))
	}
}

func TestADoubtSplitsNothingAndIsTriedAgain(t *testing.T) {
	w := newLateWorld(t, false, application{})
	_, answer := w.reachChosen()
	var attempts []time.Time
	w.rate = 1
	for range 10 * time.Minute / time.Second {
		before := w.chosen()
		w.run(time.Second)
		require.False(t, w.isSplit())
		if before == 0 && w.chosen() > 0 {
			attempts = append(attempts, w.Now)
		}
	}
	require.Len(t, attempts, 4)
	require.Greater(t, attempts[3].Sub(attempts[2]), attempts[2].Sub(attempts[1]), "the pauses grow")
	w.run(30 * time.Second)
	w.requireNote("no fetch can be attributed")
	w.requireFindings()
	answer()
	w.run(10 * time.Minute)
	w.requireLanesWithoutHarm()
}

// For example, kafka-go's ConsumerGroup leaves the fetches to readers with their own dialers.
func TestAMemberThatFetchesUnderAnotherIDIsToldOnlyItsCommit(t *testing.T) {
	w := newLateWorld(t, false, application{})
	w.inspect = func(in *event.Inspection) { in.Complete, in.Unguarded = true, true }
	w.Failover(true)
	w.setMode(lane.On)
	for range 2 * time.Minute / time.Second {
		w.run(time.Second)
		require.Zero(t, w.chosen())
		require.False(t, w.isSplit())
	}
}

func TestMembersThatStartTogetherAreStillToldAChosenOffset(t *testing.T) {
	for name, app := range map[string]application{"it follows OffsetFetch": {}, "its own offsets agree": {store: map[int32]int64{}}} {
		t.Run(name, func(t *testing.T) {
			w := newLateWorld(t, false, app)
			w.keep(0)
			w.run(time.Minute)
			w.setMode(lane.On)
			w.start(4, w.app)
			if app.store == nil {
				w.requireLanesWithoutHarm()
				require.True(t, w.Leader.Image().LaneTrust(w.group).Resumed)
				return
			}
			w.run(30 * time.Second)
			require.False(t, w.isSplit())
			w.requireFindings("withheld first_fetch")
		})
	}
}

func TestAChallengeWaitsForAPausedMember(t *testing.T) {
	w := newLateWorld(t, true, application{})
	w.app.skips = skipsAll
	w.setMode(lane.On)
	w.run(2 * time.Minute)
	require.False(t, w.isSplit())
	w.app.skips = nil
	w.run(5 * time.Second)
	require.Equal(t, 4, w.working())
}

func TestNoOffsetIsChosenThatSomeDaemonMayServe(t *testing.T) {
	w := newLateWorld(t, false, application{})
	w.app.seek = func(_ int32, told int64) int64 {
		require.Equal(t, w.committed(0), told)
		return told
	}
	w.observe = func(s *event.Survey) { s.Spread = event.SpreadUnconfirmed }
	w.setMode(lane.On)
	w.run(45 * time.Second)
	require.False(t, w.isSplit())
	w.requireNote("not all daemons have confirmed")
	w.observe, w.app.seek = nil, nil
	w.requireLanesWithoutHarm()
}

func TestADaemonThatRestartsSparesNoSinkItsChallenge(t *testing.T) {
	w := newLateWorld(t, false, application{store: map[int32]int64{}})
	w.observe = func(s *event.Survey) { s.Spread = event.SpreadToLiving }
	w.setMode(lane.On)
	w.run(15 * time.Second)
	w.requireNote("a daemon is down")
	w.observe = nil
	w.run(30 * time.Second)
	w.requireFindings("withheld first_fetch")
}

func TestTheRealCommitIsToldWhereNoOtherOffsetIsSafe(t *testing.T) {
	for name, prepare := range map[string]func(*lookWorld){
		"a daemon is gone": func(w *lookWorld) {
			w.observe = func(s *event.Survey) { s.Spread = event.SpreadToLiving }
		},
		"the commit is at the log start": func(w *lookWorld) {
			w.rate = 0
			w.run(time.Second)
			w.logOf("t", 0)[0] = w.committed(0)
		},
	} {
		for _, skips := range []int64{0, 20} {
			t.Run(fmt.Sprint(name, " skips=", skips), func(t *testing.T) {
				w := newLateWorld(t, false, application{})
				prepare(w)
				w.app.seek = func(number int32, told int64) int64 {
					require.Equal(t, w.committed(number), told)
					w.rate = 5
					return told + skips
				}
				w.setMode(lane.On)
				if skips > 0 {
					w.unordered, w.consumers[0].silent = true, true
					w.run(45 * time.Second)
					w.requireFindings("withheld first_fetch")
					return
				}
				w.requireLanesWithoutHarm()
				require.False(t, w.Leader.Image().LaneTrust(w.group).Resumed, "the weaker test counts once")
			})
		}
	}
}

func TestAFirstSplitWaitsForTheUpgradeOfAllDaemons(t *testing.T) {
	v := version.V1
	w := newLateWorld(t, false, application{}, func(c *group.Config) { c.ClusterVersion = func() version.Version { return v } })
	w.setMode(lane.On)
	for range 150 {
		w.run(laneStep)
		require.False(t, w.isSplit() || w.chosen() > 0)
	}
	w.requireNote("all daemons")
	v = version.V2
	w.requireLanesWithoutHarm()
}

func TestAParkNeedsNoChallenge(t *testing.T) {
	w := newLookWorld(t, application{store: map[int32]int64{}})
	w.begin()
	w.park(badKey)
	w.runUntil(func() bool {
		require.Zero(t, w.chosen())
		return w.isSplit()
	})
}

// passChallenges completes an inspection for the tests of other rules, whose members all follow OffsetFetch.
func passChallenges(in *event.Inspection) {
	for i := range in.Holdings {
		if h := &in.Holdings[i]; h.Chosen > 0 {
			h.FirstKnown, h.First = true, h.Chosen
		}
	}
}
