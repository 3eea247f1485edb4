package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestRandomWalk walks as far as a test may take; make sim walks further. A failure says how to play it again.
func TestRandomWalk(t *testing.T) {
	steps := uint64(1_000_000)
	if raced || testing.Short() {
		steps = 100_000
	}
	stats, ep, f := Run("", 20260601, steps, nil)
	if f != nil {
		fail(t, ep, f)
	}
	var table strings.Builder
	stats.Write(&table)
	t.Log("\n" + table.String())
	require.GreaterOrEqual(t, stats.Steps, steps)
	if steps >= 1_000_000 {
		require.Empty(t, stats.Rare(Least(steps)), "each kind of event happens")
	}
}

// TestLanes is the short form of make sim KIND=lanes.
func TestLanes(t *testing.T) {
	steps := uint64(200_000)
	if raced || testing.Short() {
		steps = 50_000
	}
	stats, ep, f := RunLanes("", 20260601, steps, nil)
	if f != nil {
		fail(t, ep, f)
	}
	require.Positive(t, stats.Count[PartitionSplit])
	require.Positive(t, stats.Count[PartitionMerged])
}

// TestHabits shows that the worlds of the fence and the challenge reach what they are for.
func TestHabits(t *testing.T) {
	for world, events := range map[string][]Event{
		"seeks":      {SoughtPastUndelivered, FetchFenced, SkipFound, BadRecordPassed},
		"sinks":      {RowWritten, ChallengeFailed},
		"challenges": {Challenged, ChallengeCommitted, DaemonKilled, GroupBalanced},
		"restarts":   {DaemonStopped, GroupBalanced},
	} {
		t.Run(world, func(t *testing.T) {
			stats, ep, f := RunLanes(world, 20260601, 25_000, nil)
			if f != nil {
				fail(t, ep, f)
			}
			for _, e := range events {
				require.Positive(t, stats.Count[e], e.String())
			}
		})
	}
}

func TestEpisodesOfLanesThatHaveFailed(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a split after a merge by force":          14278190344327520055,
		"the last committed record is parked":     2582092976031747907,
		"a suspect is deleted":                    1142862211225615598,
		"a worker beside a forbidden cut":         2641973431781481150,
		"each topic has had a parked key":         781089924066523769,
		"a pause defers a hang":                   5901060392905390196,
		"a joined partition follows late":         14288844362299961427,
		"a joined partition has a stale epoch":    9303240594752032234,
		"records wait beyond a hold":              14198356047016680993,
		"a lane is revoked before it is taken":    8058172451948379992,
		"a topic is recreated within a heartbeat": 542967987434716173,
		"a transaction undoes an advance":         11055850601208866983,
		"a member of joined topics produces":      18376966058826085596,
		"OffsetFetch precedes the conversion":     12868541172672220533,
		"a map has both numbers of a lane":        5197039298975939176,
		"a conversion follows an election":        1842336696770658665,
		"lanes give an idle member a partition":   9098742392190992884,
	} {
		t.Run(name, func(t *testing.T) {
			ep := walkLanes(seed)
			if _, f := Play(ep); f != nil {
				fail(t, ep, f)
			}
		})
	}
}

func TestEpisodesOfParksAndProbesThatHaveFailed(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a plain member that has gone is taken for a worker": 15637279064827972670,
		"the only member that can hold lanes is deferred":    12586550737577109396,
		"a retry merges lanes that were divided by work":     17358550384840716180,
		"a joined partition with a park has a stale epoch":   6000535313184887160,
		"only outsiders subscribe to a topic":                152864058257087025,
		"commit metadata postpones splits":                   6445725183182362148,
		"a stale offset of the partition rewinds a park":     11079842537728582256,
		"a late commit leaves steps with a stale epoch":      16889825538077283178,
		"topics with different cuts are joined again":        18311255512537934557,
	} {
		t.Run(name, func(t *testing.T) {
			ep := WalkLanes(seed)
			if _, f := Play(ep); f != nil {
				fail(t, ep, f)
			}
		})
	}
}

// In this episode six steps meet a cap of five, and two are left: the parked slot needs none of the two that are reserved for it.
func TestTheCapReservesStepsForAParkThatIsLevel(t *testing.T) {
	ep := Walk(17207263883687141775)
	stats, f := Play(ep)
	if f != nil {
		fail(t, ep, f)
	}
	require.Positive(t, stats.Count[CapMerge])
	require.Positive(t, stats.Count[KeyParked])
}

// In this episode an empty group expires by a record that was reported as failed, while a worker has a member id to join with.
func TestAGroupThatExpiresDuringAJoinIsCreatedAgain(t *testing.T) {
	ep := Walk(10640493981095175953)
	if _, f := Play(ep); f != nil {
		fail(t, ep, f)
	}
}

func TestOperators(t *testing.T) {
	for _, run := range []func(string, uint64, uint64, func(*Stats)) (*Stats, *Episode, *Failure){Run, RunLanes} {
		stats, ep, f := run(operatorsWorld, 20260601, 100_000, nil)
		if f != nil {
			fail(t, ep, f)
		}
		for _, e := range []Event{AdminReset, OffsetDeleted, OffsetExpired, OffsetExported, OffsetImported, KeyParked, KeyRetried, RecordSkipped, LogStartPassed} {
			require.Positive(t, stats.Count[e], e.String())
		}
	}
}

// fail ends a test with the shortest history of a failure.
func fail(t *testing.T, ep *Episode, f *Failure) {
	t.Helper()
	short, last := Shrink(ep, f, 200)
	target := "sim"
	if ep.Setting.Lanes.On {
		target = "sim KIND=lanes"
	}
	t.Logf("make %s EPISODE=%d: %v; shortened: %v", target, ep.Seed, f, last)
	t.Logf("%+v", short.Setting)
	for _, op := range short.Ops {
		t.Log(op)
	}
	for _, line := range Tail(short, 40) {
		t.Log(line)
	}
	t.FailNow()
}

// classic is a world without range members.
var classic = profile{name: "classic", pace: 300 * time.Millisecond, shape: func(_ dice, s *Setting) { s.Partitions = 2 }, weights: [opKinds]int{
	OpStartRange: never, OpTwin: never, OpClaim: never, OpHot: never, OpStartEager: 40, OpStartCoop: 20,
}}

func TestPlainMembersOfAClassicGroup(t *testing.T) {
	episodes := uint64(100)
	if raced || testing.Short() {
		episodes = 20
	}
	for seed := range episodes {
		ep := walk(seed, newDice(seed, 7), &classic)
		if _, f := Play(ep); f != nil {
			fail(t, ep, f)
		}
	}
}

func TestAnEpisodeIsAlwaysTheSame(t *testing.T) {
	for _, episodeOf := range []func(uint64) *Episode{Walk, WalkLanes} {
		for n := range uint64(8) {
			ep := episodeOf(EpisodeSeed(7, n))
			first, f := Play(ep)
			require.Nil(t, f)
			again, f := Play(episodeOf(ep.Seed))
			require.Nil(t, f)
			require.Equal(t, first, again)
		}
	}
}

// TestShrink leaves out what a failure does not need: here all but the one operation that the world cannot bear.
func TestShrink(t *testing.T) {
	ep := Walk(EpisodeSeed(3, 1))
	ep.Calm = 1 // nothing can be done in time
	_, f := Play(ep)
	require.NotNil(t, f)
	short, last := Shrink(ep, f, 200)
	require.Less(t, len(short.Ops), len(ep.Ops)/4)
	require.Equal(t, ruleOf(f), ruleOf(last))
	_, again := Play(short)
	require.Equal(t, last, again)
}
