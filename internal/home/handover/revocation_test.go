package handover

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// order models transit.Order.
type order struct {
	members []string
	kafka   bool
	until   time.Time
}

func (p *pod) isOrdered(route home.Record) bool {
	return p.gateway != nil && p.now.Before(p.order.until) && p.order.kafka == route.Phase.AtKafka() && slices.Contains(p.order.members, p.member.ID)
}

// abort ends the transactions of static members.
func (w *world) abort(instances []string) {
	w.daemon.staged = slices.DeleteFunc(w.daemon.staged, func(s stagedOffset) bool {
		named := slices.Contains(instances, s.instance)
		if named && slices.Contains(w.pods, s.pod) {
			w.violate("the transaction of a running pod is aborted")
		}
		w.mayRepeat = w.mayRepeat || named
		return named
	})
}

// pauseUntil returns for how long a pod has had no partition until the group has reached a phase.
func (w *world) pauseUntil(phase home.Phase, p *pod, within time.Duration) (pause time.Duration) {
	for deadline := w.now.Add(within); w.record.Phase != phase; w.run(tick) {
		if w.now.After(deadline) {
			w.violate("the group stays in the phase %s", w.record.Phase)
		}
		if !slices.Contains(p.holds[:], true) {
			pause += tick
		}
	}
	return pause
}

func movableKinds() []podKind {
	return slices.DeleteFunc(slices.Clone(podKinds), func(k podKind) bool { return k.bound })
}

func TestHealthyMembersWorkUntilTheSlowOnesHaveRevoked(t *testing.T) {
	const record, bothPauses = 3 * time.Minute, 2 * firstPatience
	for _, kind := range movableKinds() {
		w := newWorld(t, t.Name(), 1, kind)
		for slot := range slots - 1 {
			w.replace(slot, true)
		}
		w.podIn(0).busyUntil, w.podIn(1).busyUntil = w.now.Add(record), w.now.Add(record/2)
		w.replace(slots-1, true)
		w.pauseUntil(home.TakingOver, w.podIn(2), time.Minute)
		require.Less(t, w.pauseUntil(home.Guarded, w.podIn(2), record+time.Minute), bothPauses, kind.name)

		w.run(10 * time.Second)
		w.podIn(0).busyUntil, w.podIn(1).busyUntil = w.now.Add(record), w.now.Add(record/2)
		w.addCanary()
		require.Less(t, w.pauseUntil(home.OnKafka, w.podIn(2), record+time.Minute), 2*slowAfter, kind.name)
	}
}

func TestHealthyMembersWorkUntilADeadOneHasExpired(t *testing.T) {
	for _, kind := range movableKinds() {
		w := newWorld(t, t.Name(), 1, kind)
		w.roll(true, 30*time.Second)
		w.kill(w.podIn(0))
		w.addCanary()
		require.Less(t, w.pauseUntil(home.OnKafka, w.podIn(2), 2*session), 2*slowAfter, kind.name)
	}
}

func TestAReturnGoesOnWithoutAMemberThatHangs(t *testing.T) {
	w := takenOver(t)
	w.podIn(0).busyUntil, w.mayRepeat = w.now.Add(time.Hour), true
	w.addCanary()
	began := w.now
	require.Less(t, w.pauseUntil(home.OnKafka, w.podIn(2), maxPatience+time.Minute), 3*slowAfter)
	require.GreaterOrEqual(t, w.now.Sub(began), maxPatience)
}

func TestASlowMemberWorksAgainIfTheNewcomerLeaves(t *testing.T) {
	w := takenOver(t)
	w.podIn(0).busyUntil = w.now.Add(time.Minute)
	w.addCanary()
	w.run(30 * time.Second)
	w.stopPod(w.podIn(slots))
	w.expect(2*time.Minute, home.Guarded, &w.daemon)
}

func TestAStrangerLeavesASlowMemberNoTime(t *testing.T) {
	w := refused(t)
	w.podIn(0).busyUntil, w.mayRepeat = w.now.Add(time.Hour), true
	w.addCanary()
	w.run(15 * time.Second)
	require.Zero(t, w.holders(&w.daemon))
}

func TestOnlyTheTransactionOfAMemberWithASuccessorIsAborted(t *testing.T) {
	for _, killed := range []bool{true, false} {
		w := newWorld(t, t.Name(), 1, podKind{name: "static", beat: time.Second, rounds: 1, eager: true, static: true})
		w.roll(true, 30*time.Second)
		old := w.podIn(0)
		w.daemon.staged = append(w.daemon.staged, stagedOffset{pod: old, instance: old.member.Instance, ends: w.now.Add(time.Hour)})
		if killed {
			w.kill(old)
		}
		w.addPod(0, false)
		w.run(2 * slowAfter)
		require.Equal(t, killed, w.record.Phase == home.OnKafka)
	}
}

// Kafka keeps a static member that has stopped for its session.
func TestAStaticMemberIsNotMistakenForItsPredecessor(t *testing.T) {
	now := time.Unix(1, 0)
	view := &View{Record: home.Record{Phase: home.Returning, Epoch: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true}
	view.Guard = Guard{Held: true, Contested: true, Until: now.Add(session), Session: session}
	results := map[Op]Result{Describe: {Kafka: Group{Members: []Member{{ID: "old", Instance: "pod-0"}}}}}
	var m Machine
	a := m.Next(now, view, new(Result))
	view.Own.Members = []Member{{ID: "new", Instance: "pod-0"}}
	for range 20 {
		a = m.Next(now, view, new(results[a.Op]))
		require.NotEqual(t, Close, a.Op, "it has not been heard yet, and has its partitions")
	}
}
