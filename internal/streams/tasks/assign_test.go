package tasks

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// running returns a model whose first member, of the process A, runs all tasks.
func running(t *testing.T, standbys int, subs ...Subtopology) *model {
	m := newModel(t, standbys, subs...)
	m.join("A")
	m.settle()
	return m
}

func TestNoMembersOrNoTasks(t *testing.T) {
	require.Empty(t, Assign([]Subtopology{stateful("0", 2)}, nil, Config{}))
	require.Equal(t, []Roles{{}}, Assign(nil, []Member{{Target: Roles{set(0)}}}, Config{Standbys: 1}))
}

func TestAStatefulTaskRunsAtItsOwnerUntilItIsWarmedUp(t *testing.T) {
	m := running(t, 0, stateful("0", 6), stateless("1", 2))
	m.join("B")
	m.assign()
	warming := []string{"active{0_0,0_1,0_2,0_3,0_4,0_5,1_0}", "active{1_1} warm-up{0_4,0_5}"}
	require.Equal(t, warming, m.targets())

	m.restore(1, changelogEnd-m.cfg.AcceptableLag-1)
	require.False(t, WarmedUp(&m.members[1], m.cfg))
	require.False(t, m.assign())

	m.members[1].Progress.Offsets[1].Sum++
	require.True(t, WarmedUp(&m.members[1], m.cfg))
	m.assign()
	require.Equal(t, []string{"active{0_0,0_1,0_2,0_3,0_4,1_0}", "active{0_5,1_1} warm-up{0_3,0_4}"}, m.targets())
}

func TestMovesThatNeedNoWarmup(t *testing.T) {
	for name, prepare := range map[string]func(m *model){
		"within a process":  func(m *model) { m.members[1].Process = "A" },
		"warm-ups are off":  func(m *model) { m.cfg.Warmups = 0 },
		"small changelogs":  func(m *model) { m.cfg.Ends = sums(m.members[0].Held[Active], m.cfg.AcceptableLag) },
		"nobody has it yet": func(m *model) { m.members[0].Held = Roles{} },
		"state on disk": func(m *model) {
			m.cfg.Ends, m.members[1].Progress.Offsets = sums(m.members[0].Held[Active], changelogEnd), sums(set(0, 2, 4, 6), changelogEnd)
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := running(t, 0, stateful("0", 8))
			m.join("B")
			prepare(m)
			m.assign()
			require.Equal(t, []int{4, 4}, m.actives(anyTask))
		})
	}
}

func TestACaughtUpProcessDoesNotWaitForTheWarmupsOfAnother(t *testing.T) {
	m := running(t, 0, stateful("0", 12))
	m.join("cold", "warm")
	m.cfg.Ends, m.members[2].Progress.Offsets = sums(m.members[0].Held[Active], changelogEnd), sums(set(0, 1, 2, 3), changelogEnd)
	m.assign()
	require.Equal(t, []string{"warm-up{0_10,0_11}", "active{0_0,0_1,0_2,0_3}"}, m.targets()[1:])
}

func TestATaskWithoutOwnerGoesToTheMostCaughtUpProcess(t *testing.T) {
	m := newModel(t, 0, stateful("0", 3))
	m.join("A", "B", "C")
	m.members[0].Progress.Offsets = sums(set(0, 1, 2), 10)
	m.members[1].Progress.Offsets = sums(set(0, 1, 2), 500_000)
	m.members[2].Progress.Offsets = sums(set(1), 500_001)
	m.assign()
	require.Equal(t, []string{"warm-up{0_2}", "active{0_0,0_2}", "active{0_1}"}, m.targets())
}

func TestStandbysTakeOverInPlaceEvenWithoutReports(t *testing.T) {
	m := newModel(t, 1, stateful("0", 12))
	m.join("A", "B", "C", "D")
	m.settle()
	lost := m.members[0].Held[Active]
	m.leave(0)
	var promoted []Set
	for _, member := range m.members {
		promoted = append(promoted, member.Held[Standby].Intersect(lost))
	}
	m.assign()
	for i, member := range m.members {
		require.Equal(t, promoted[i], member.Target[Active].Intersect(lost))
	}
}

func TestAWarmupTakesOverWhenTheOwnerLeaves(t *testing.T) {
	m := running(t, 0, stateful("0", 3))
	m.join("B", "C")
	m.assign()
	b, c := m.members[1].Target[Warmup], m.members[2].Target[Warmup]
	m.leave(0)
	m.assign()
	require.True(t, b.Within(m.members[0].Target[Active]) && c.Within(m.members[1].Target[Active]), m.targets())
	require.Zero(t, m.count(Warmup))
}

func TestTheFormerOwnerBecomesTheStandby(t *testing.T) {
	m := running(t, 1, stateful("0", 2))
	m.join("B")
	m.assign()
	require.Equal(t, []string{"active{0_0,0_1}", "standby{0_0} warm-up{0_1}"}, m.targets())
	m.settle()
	require.Equal(t, []string{"active{0_0} standby{0_1}", "active{0_1} standby{0_0}"}, m.targets())
}

func TestANewProcessGetsItsShareOfStandbys(t *testing.T) {
	m := newModel(t, 1, stateful("0", 12))
	m.join("A", "B", "C")
	m.settle()
	m.join("D")
	m.settle()
	for _, member := range m.members {
		require.Len(t, member.Target[Standby], 3)
	}
}

func TestProcessesShareTasksThatAreFewerThanTheThreads(t *testing.T) {
	for _, sub := range []Subtopology{stateful("0", 4), stateless("0", 4)} {
		m := newModel(t, 0, sub)
		m.join("A", "A", "A", "A")
		m.settle()
		m.join("B", "B", "B", "B")
		m.settle()
		n := m.actives(anyTask)
		require.Equal(t, 2, n[4]+n[5]+n[6]+n[7])
	}
}

func TestANewProcessGetsTasksOfEachSubtopology(t *testing.T) {
	m := newModel(t, 0, stateful("0", 4), stateful("1", 4))
	m.join("A", "A", "A", "A")
	m.settle()
	m.join("B", "B", "B", "B")
	m.settle()
	n := m.actives(func(id ID) bool { return id.Subtopology == "0" })
	require.Equal(t, 2, n[4]+n[5]+n[6]+n[7])
}

func TestNoRunningTaskMovesToAMemberThatIsAway(t *testing.T) {
	m := running(t, 0, stateful("0", 2))
	m.join("B")
	m.assign()
	m.restore(1, changelogEnd)
	m.members[1].Away = true
	require.False(t, WarmedUp(&m.members[1], m.cfg))
	require.False(t, m.assign())
	m.members[1].Away = false
	require.True(t, WarmedUp(&m.members[1], m.cfg))
}

func TestAWarmupWithoutAReportedLag(t *testing.T) {
	task := set(1)
	unknown := sums(task, math.MaxInt64)
	for name, c := range map[string]struct {
		second func(m *model, p *Progress, n int64)
		done   time.Duration // 0: not within a minute
	}{
		"a client that reports nothing": {func(*model, *Progress, int64) {}, Patience},
		"an empty changelog":            {func(_ *model, p *Progress, _ int64) { p.Offsets, p.EndOffsets = sums(task, 0), unknown }, Patience},
		"restoring, then at rest": {func(_ *model, p *Progress, n int64) {
			p.Offsets, p.EndOffsets = sums(task, min(n, 20)), unknown
		}, 20*time.Second + Patience},
		"reaching an end that was looked up": {func(m *model, p *Progress, n int64) {
			p.Offsets, m.cfg.Ends = sums(task, n*1000), sums(task, 40_000)
		}, 30 * time.Second},
		"following beside a changelog that retention has emptied": {func(m *model, p *Progress, n int64) {
			p.Offsets, m.cfg.Ends = sums(task, n*1000), sums(task, changelogEnd+n*1000)
		}, Patience},
		"a changelog whose end is unknown": {func(m *model, _ *Progress, _ int64) { m.cfg.Ends = nil }, 0},
		"a reported lag is waited for": {func(_ *model, p *Progress, _ int64) {
			p.Offsets, p.EndOffsets = sums(task, 1), sums(task, changelogEnd)
		}, 0},
		"active tasks are restored first": {func(m *model, p *Progress, _ int64) {
			m.members[1].Held[Active], p.EndOffsets = set(7), sums(set(1, 7), math.MaxInt64)
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			requireWarmupEnds(t, task, c.done, 60, c.second)
		})
	}
}

// requireWarmupEnds lets a second member warm a task up, with a heartbeat after each call of second. The task must move after want, or
// stay for all the seconds if want is 0.
func requireWarmupEnds(t *testing.T, task Set, want time.Duration, seconds int64, second func(m *model, p *Progress, n int64)) {
	t.Helper()
	m := running(t, 0, stateful("0", 2))
	m.join("B")
	m.assign()
	b := &m.members[1]
	m.cfg.Ends = sums(task, changelogEnd)
	var done time.Duration
	for n := int64(0); n < seconds && done == 0; n++ {
		second(m, &b.Progress, n)
		since := time.Duration(n) * time.Second
		b.Progress.Observe(time.Unix(0, 0).Add(since), b.Held, m.cfg)
		if WarmedUp(b, m.cfg) {
			done = since
		}
	}
	require.Equal(t, want, done)
	m.assign()
	require.Equal(t, done != 0, b.Target[Active].Equal(task))
}

// The client updates its lag only when it restores a record, so the lag keeps the offsets behind the last record of a changelog.
func TestAWarmupWhoseReportedLagStays(t *testing.T) {
	const gap = changelogEnd / 2
	task := set(1)
	for name, c := range map[string]struct {
		second func(n int64) (offset, reportedEnd, end int64) // end is -1 while Kafka is away
		done   time.Duration                                  // 0: not within five minutes
	}{
		"before aborted records": {func(int64) (int64, int64, int64) { return 1, 1 + gap, 1 + gap }, gapPatience},
		"beside a changelog that it follows": {func(n int64) (int64, int64, int64) {
			return n * 1000, n*1000 + gap + n%3, n*1000 + gap
		}, gapPatience},
		"restoring slowly":  {func(n int64) (int64, int64, int64) { return n, gap, gap }, 0},
		"restoring nothing": {func(n int64) (int64, int64, int64) { return 1, gap, gap + n/30 }, 0},
		"falling behind":    {func(n int64) (int64, int64, int64) { return n, gap + n*1000, gap + n*1000 }, 0},
		"catching up with a burst": {func(n int64) (int64, int64, int64) {
			end := gap + min(n, 1)*100_000
			return n * 1000, end + n*500, end + n*500
		}, 0},
		"while Kafka is away": {func(int64) (int64, int64, int64) { return 1, gap, -1 }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			requireWarmupEnds(t, task, c.done, 300, func(m *model, p *Progress, n int64) {
				offset, reportedEnd, end := c.second(n)
				p.Offsets, p.EndOffsets, m.cfg.Ends = sums(task, offset), sums(task, reportedEnd), sums(task, end)
			})
		})
	}
}

// A thread restores one changelog after another, and reports no lag for a task until its turn.
func TestAWarmupWaitsForItsTurn(t *testing.T) {
	for _, role := range []Role{Warmup, Standby} {
		t.Run("behind a "+role.String(), func(t *testing.T) {
			m := running(t, 0, stateful("0", 2))
			m.join("B")
			m.assign()
			b, ahead := &m.members[1], set(0)
			b.Held[role] = b.Held[role].Union(ahead)
			b.Progress.EndOffsets = sums(ahead, changelogEnd)
			const restoring = 30 * time.Second
			for since := time.Duration(0); since <= restoring+Patience; since += time.Second {
				b.Progress.Offsets = sums(ahead, min(since, restoring).Milliseconds())
				b.Progress.Observe(time.Unix(0, 0).Add(since), b.Held, Config{Ends: sums(set(0, 1), changelogEnd)})
				require.Equal(t, since == restoring+Patience, WarmedUp(b, m.cfg), since)
			}
		})
	}
}
