package tasks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// changelogEnd is the end of every task's changelog, far beyond the acceptable lag.
const changelogEnd = 1_000_000

// model is a group whose members follow their targets at once.
type model struct {
	t       testing.TB
	subs    []Subtopology
	members []Member
	cfg     Config
	moves   map[ID]int // changes of the member at which a task is active
}

func newModel(t testing.TB, standbys int, subs ...Subtopology) *model {
	return &model{t: t, subs: subs, cfg: Config{Standbys: standbys, Warmups: 2, AcceptableLag: 10_000}, moves: map[ID]int{}}
}

func stateful(id string, n int32) Subtopology  { return Subtopology{id, n, true} }
func stateless(id string, n int32) Subtopology { return Subtopology{id, n, false} }

// set returns tasks of the sub-topology 0.
func set(partitions ...int32) Set {
	var ids []ID
	for _, p := range partitions {
		ids = append(ids, ID{"0", p})
	}
	return NewSet(ids...)
}

func sums(s Set, sum int64) (o Offsets) {
	for _, id := range s {
		o = append(o, Offset{id, sum})
	}
	return o
}

func randomModel(t testing.TB, dice *rand.Rand) *model {
	m := newModel(t, dice.IntN(3))
	m.cfg.Warmups = dice.IntN(4)
	for i := range 1 + dice.IntN(5) {
		m.subs = append(m.subs, Subtopology{fmt.Sprint(i * 4), 1 + dice.Int32N(1+dice.Int32N(24)), dice.IntN(3) > 0})
	}
	for range 1 + dice.IntN(8) {
		m.join(fmt.Sprint(dice.IntN(4)))
	}
	return m
}

// join adds a member for each of these processes.
func (m *model) join(processes ...string) {
	for _, p := range processes {
		m.members = append(m.members, Member{Process: p})
	}
}

func (m *model) leave(i int) { m.members = slices.Delete(m.members, i, i+1) }

// assign computes and checks the next targets, and reports whether they differ from the last.
func (m *model) assign() (changed bool) {
	m.t.Helper()
	targets := Assign(m.subs, m.members, m.cfg)
	m.checkValid(targets)
	for i := range m.members {
		member := &m.members[i]
		for _, id := range targets[i][Active].Minus(member.Held[Active]) {
			m.moves[id]++
		}
		changed = changed || !member.Target.Equal(targets[i])
		member.Target, member.Held = targets[i], targets[i]
	}
	return changed
}

// restore lets a member report its standbys and warm-ups at an offset.
func (m *model) restore(i int, offset int64) {
	copies := m.members[i].Held[Standby].Union(m.members[i].Held[Warmup])
	m.members[i].Progress = Progress{Offsets: sums(copies, offset), EndOffsets: sums(copies, changelogEnd)}
}

func (m *model) count(role Role) (n int) {
	for i := range m.members {
		n += len(m.members[i].Target[role])
	}
	return n
}

// settle assigns until no warm-up is left. As in a group, only WarmedUp causes another assignment.
func (m *model) settle() {
	m.t.Helper()
	m.assign()
	for round := 0; m.count(Warmup) > 0; round++ {
		require.Less(m.t, round, m.count(Active)*2, "the warm-ups do not end")
		for i := range m.members {
			if len(m.members[i].Target[Warmup]) > 0 {
				m.restore(i, changelogEnd)
				require.True(m.t, WarmedUp(&m.members[i], m.cfg))
				break
			}
		}
		require.True(m.t, m.assign())
	}
	m.checkEven()
}

func (m *model) failUnless(ok bool, format string, args ...any) {
	if !ok {
		m.t.Helper()
		m.t.Fatalf("%s\n%v %+v\n%+v", fmt.Sprintf(format, args...), m.subs, m.cfg, m.members)
	}
}

func (m *model) checkValid(targets []Roles) {
	m.t.Helper()
	type inProcess struct {
		ID
		process string
	}
	holders, seen, processes, warmups := map[ID][3]int{}, map[inProcess]bool{}, map[string]bool{}, 0
	for i, target := range targets {
		processes[m.members[i].Process] = true
		warmups += len(target[Warmup])
		for role, s := range target {
			m.failUnless(slices.IsSortedFunc(s, ID.Compare), "%v is not sorted", s)
			for _, id := range s {
				key := inProcess{id, m.members[i].Process}
				m.failUnless(!seen[key], "a process has %v twice", id)
				n := holders[id]
				n[role]++
				holders[id], seen[key] = n, true
			}
		}
	}
	m.failUnless(warmups <= m.cfg.Warmups, "%d warm-ups", warmups)
	for _, s := range m.subs {
		for p := range s.Tasks {
			id, want := ID{s.ID, p}, min(m.cfg.Standbys, len(processes)-1)
			n := holders[id]
			delete(holders, id)
			if s.Stateful {
				m.failUnless(n[Active] == 1 && n[Warmup] <= 1 && n[Standby] <= want && n[Standby]+n[Warmup] >= want, "%v has the roles %v", id, n)
			} else {
				m.failUnless(n == [3]int{1, 0, 0}, "%v has the roles %v", id, n)
			}
		}
	}
	m.failUnless(len(holders) == 0, "unknown tasks: %v", holders)
}

func (m *model) isStateful(id ID) bool {
	return slices.ContainsFunc(m.subs, func(s Subtopology) bool { return s.ID == id.Subtopology && s.Stateful })
}

// actives returns each member's number of those active tasks for which counts is true.
func (m *model) actives(counts func(ID) bool) (n []int) {
	for i := range m.members {
		n = append(n, len(m.members[i].Target[Active].Filter(counts)))
	}
	return n
}

func anyTask(ID) bool { return true }

func (m *model) checkEven() {
	m.t.Helper()
	check := func(name string, counts func(ID) bool) {
		n := m.actives(counts)
		m.failUnless(slices.Max(n)-slices.Min(n) <= 1, "%s: %v", name, n)
	}
	check("all tasks", anyTask)
	check("stateful tasks", m.isStateful)
	for _, s := range m.subs {
		check("sub-topology "+s.ID, func(id ID) bool { return id.Subtopology == s.ID })
	}
}

func (m *model) targets() (list []string) {
	for i := range m.members {
		list = append(list, m.members[i].Target.String())
	}
	return list
}
