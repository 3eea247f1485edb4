package tasks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

const seeds = 150

func (m *model) disturb(dice *rand.Rand) {
	switch i := dice.IntN(len(m.members)); dice.IntN(8) {
	case 0, 1, 2:
		m.join(fmt.Sprint(dice.IntN(6)))
	case 3, 4:
		if len(m.members) > 1 {
			m.leave(i)
		}
	case 5:
		s := &m.subs[dice.IntN(len(m.subs))]
		s.Tasks = max(1, s.Tasks+dice.Int32N(7)-2)
	case 6:
		m.cfg.Standbys, m.cfg.Warmups = dice.IntN(3), dice.IntN(4)
	default:
		m.restore(i, dice.Int64N(2)*changelogEnd)
	}
}

// checkWarm fails if a running stateful task has gone to a process that is not caught up.
func (m *model) checkWarm(before []Member) {
	for i := range m.members {
		for _, id := range m.members[i].Target[Active].Filter(m.isStateful) {
			running, warm := false, false
			for _, b := range before {
				lag, known := b.Progress.Lag(id)
				running = running || b.Held[Active].Has(id)
				warm = warm || b.Process == m.members[i].Process && (b.Held[Active].Has(id) || known && lag <= m.cfg.AcceptableLag)
			}
			m.failUnless(!running || warm || m.cfg.Warmups == 0, "%v goes to a cold process", id)
		}
	}
}

func TestAfterAnyChangesTheTargetsBecomeEvenAndStay(t *testing.T) {
	for seed := range uint64(seeds) {
		dice := rand.New(rand.NewPCG(seed, 1))
		m := randomModel(t, dice)
		for range 12 {
			before := slices.Clone(m.members)
			m.assign()
			m.checkWarm(before)
			for i := range m.members {
				m.failUnless(!WarmedUp(&m.members[i], m.cfg) || !m.members[i].Held[Warmup].Within(before[i].Held.All()),
					"seed %d: a warm-up that is done goes on", seed)
			}
			m.disturb(dice)
		}
		m.settle()
		require.False(t, m.assign(), "seed %d", seed)
		for i := range m.members {
			m.restore(i, changelogEnd)
		}
		require.False(t, m.assign(), "seed %d: reports change even targets", seed)
	}
}

func TestWithoutProgressAnotherCallChangesNothing(t *testing.T) {
	for seed := range uint64(seeds) {
		dice := rand.New(rand.NewPCG(seed, 2))
		m := randomModel(t, dice)
		m.settle()
		m.join("new", "new", "0")
		m.assign()
		before := m.targets()
		m.assign()
		require.Equal(t, before, m.targets(), "seed %d", seed)
	}
}

// Kafka's assignor lets a member gain and lose in one step, and spreads sub-topologies unevenly.
func TestAJoinMovesLittleMoreThanTheNewShareAndNoStatefulTaskTwice(t *testing.T) {
	moved, needed := 0, 0
	for seed := range uint64(seeds) {
		m := randomModel(t, rand.New(rand.NewPCG(seed, 3)))
		m.settle()
		clear(m.moves)
		m.join("new")
		m.settle()
		for id, n := range m.moves {
			m.failUnless(n == 1 || !m.isStateful(id), "seed %d: %v moves %d times", seed, id, n)
			moved += n
		}
		needed += len(m.members[len(m.members)-1].Target[Active])
	}
	t.Logf("%d moves for %d", moved, needed)
	require.Less(t, moved, needed*110/100)
}

func TestALeaveMovesLittleMoreThanTheLostShare(t *testing.T) {
	moved, needed := 0, 0
	for seed := range uint64(seeds) {
		m := randomModel(t, rand.New(rand.NewPCG(seed, 4)))
		m.cfg.Standbys = 0
		m.join("new")
		m.settle()
		clear(m.moves)
		needed += len(m.members[0].Target[Active])
		m.leave(0)
		m.settle()
		for _, n := range m.moves {
			moved += n
		}
	}
	t.Logf("%d moves for %d", moved, needed)
	require.Less(t, moved, needed*110/100)
}

func TestAnyPreviousTargetsAndReportsGiveValidTargets(t *testing.T) {
	for seed := range uint64(seeds) {
		dice := rand.New(rand.NewPCG(seed, 5))
		m := randomModel(t, dice)
		draw := func() Set {
			ids := make([]ID, dice.IntN(12))
			for i := range ids {
				ids[i] = ID{fmt.Sprint(dice.IntN(4) * 4), dice.Int32N(10) - 1}
			}
			return NewSet(ids...)
		}
		offsets := func() Offsets { return sums(draw(), []int64{-2, 0, 5, changelogEnd, 1<<63 - 1}[dice.IntN(5)]) }
		for i := range m.members {
			member := &m.members[i]
			member.Target, member.Held = Roles{draw(), draw(), draw()}, Roles{draw(), draw(), draw()}
			member.Progress, member.Away = Progress{Offsets: offsets(), EndOffsets: offsets()}, dice.IntN(4) == 0
		}
		m.cfg.Ends = offsets()
		first := Assign(m.subs, m.members, m.cfg)
		require.Equal(t, first, Assign(m.subs, m.members, m.cfg))
		m.assign()
	}
}

// BenchmarkAssign has each case at two sizes, to show how the time grows.
func BenchmarkAssign(b *testing.B) {
	for _, members := range []int{100, 1000} {
		for _, subs := range []int{1, 20, 2 * members} {
			for _, change := range []string{"first", "one joins", "one leaves", "all but one join"} {
				b.Run(fmt.Sprintf("tasks=%d/members=%d/subtopologies=%d/%s", 10*members, members, subs, change), func(b *testing.B) {
					m := newModel(b, 2)
					for i := range subs {
						m.subs = append(m.subs, Subtopology{fmt.Sprint(i), int32(10 * members / subs), i%4 != 3})
					}
					for i := range members {
						if m.join(fmt.Sprint(i / 4)); i == 0 && change == "all but one join" {
							m.assign()
						}
					}
					switch change {
					case "one joins":
						m.assign()
						m.join("new")
					case "one leaves":
						m.assign()
						m.leave(0)
					}
					for b.Loop() {
						Assign(m.subs, m.members, m.cfg)
					}
				})
			}
		}
	}
}
