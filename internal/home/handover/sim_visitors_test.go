package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// visitor is another application at Kafka, with the same group id and another topic.
type visitor struct {
	present     bool
	staysAlone  bool      // the brokers convert no groups, so no guard member can join after it
	stableAt    time.Time // until then its rebalance hides all topics
	causeToMove bool      // since it came, the group has had a reason of its own to go to Kafka
}

func (w *world) visitorRebalances() bool {
	return w.visitor.present && w.now.Before(w.visitor.stableAt)
}

func (w *world) rebalanceVisitor() { w.visitor.stableAt = w.now.Add(w.between(tick, 3*time.Second)) }

// withVisitor completes a description of Kafka's group.
func (w *world) withVisitor(g Group) Group {
	if !w.visitor.present {
		return g
	}
	g.Members = append(g.Members, Member{ID: "visitor"})
	g.Spec.Topics, g.Rebalancing = append(g.Spec.Topics, "other"), w.visitorRebalances()
	if g.Rebalancing {
		g.Spec.Topics = nil
	}
	return g
}

// contested models what the guard member knows. One that cannot tell topics takes any newcomer for a reader, and never forgets it.
func (l *leader) contested() bool {
	return len(l.kafka.members) > 0 || l.kind.bound && (l.guard.Contested || l.visitor.present)
}

// visitorPrevents returns the outcome of an action that Kafka refuses because of the visitor, or OK.
func (l *leader) visitorPrevents() Outcome {
	switch op := l.action.Op; {
	case !l.visitor.present:
	case op == Join && (len(l.action.Remove) > 0 || l.visitorRebalances()):
		return InUse
	case op == Join && len(l.kafka.members) == 0 && l.visitor.staysAlone:
		return Refused
	case op == Write && !l.guardAtKafka() && len(l.kafka.members) == 0 && l.lacksAny():
		return Refused
	}
	return OK
}

func (w *world) lacksAny() bool {
	for p := range partitions {
		if w.kafkaLacks(p) {
			return true
		}
	}
	return false
}

// checkVisit is the invariant of visitors: they alone neither stop the daemon's members, nor send the group to Kafka.
func (w *world) checkVisit() {
	v := &w.visitor
	if !v.present {
		return
	}
	w.mayRepeat = w.mayRepeat || v.staysAlone && !w.guardAtKafka() // nothing is mirrored
	v.causeToMove = v.causeToMove || len(w.kafka.members) > 0 || w.kafka.offsets != w.linked || w.cut()
	revokes := w.record.Phase == home.Returning && w.leader != nil && (w.leader.machine.lapse.stranger || w.leader.guard.Contested)
	if !v.causeToMove && (revokes || w.record.Phase.AtKafka()) {
		w.violate("a member of another topic has begun a return")
	}
}

// visit is a random step. While the visitor runs, the group restarts, loses its guard member or its leader, and gets a reader.
func (w *world) visit(rough bool) {
	if w.kind.bound || w.record.Phase != home.Guarded || w.leader == nil || !w.guardAtKafka() || len(w.kafka.members) > 0 {
		return
	}
	if w.rand.IntN(2) == 0 {
		w.stopAll()
		w.run(w.between(0, 5*time.Second))
	}
	w.note("a visitor starts")
	w.visitor = visitor{present: true, staysAlone: w.rand.IntN(3) == 0, causeToMove: w.record.Phase.AtKafka() || w.leader != nil && w.leader.guard.Contested}
	w.rebalanceVisitor()
	for range 4 {
		w.disturbVisit(rough)
		w.run(w.between(4*time.Second, 20*time.Second))
	}
	w.note("the visitor stops")
	w.visitor = visitor{}
}

func (w *world) disturbVisit(rough bool) {
	w.stopPod(w.podIn(slots))
	switch n := w.rand.IntN(6); {
	case n < 2 || len(w.pods) == 0:
		w.stopAll()
		w.run(w.between(0, 5*time.Second))
		for slot := range slots {
			w.addPod(slot, true)
		}
	case n == 2:
		w.rebalanceVisitor()
	case n == 3 && w.now.Sub(w.electedAt) > session:
		w.crash()
	case n == 4 && rough:
		w.note("Kafka removes the guard member")
		w.guardUntil, w.mayRepeat = time.Time{}, true
	case n == 5:
		w.addCanary()
	}
}

func TestAGroupRestartsBesideAVisitor(t *testing.T) {
	for _, staysAlone := range []bool{false, true} {
		w := takenOver(t)
		w.stopAll()
		w.run(5 * time.Second)
		w.visitor = visitor{present: true, staysAlone: staysAlone}
		w.rebalanceVisitor()
		for slot := range slots {
			w.addPod(slot, true)
		}
		w.run(20 * time.Second)
		w.runUndisturbed(time.Minute)
		require.Equal(t, staysAlone, w.leader.machine.Exposed())

		w.visitor = visitor{}
		w.runUndisturbed(maxDeniedPause + 2*time.Second)
		w.expect(0, home.Guarded, &w.daemon)
	}
}

func TestAGuardMemberThatLeadsVisitorsOutlastsARestart(t *testing.T) {
	w := takenOver(t)
	w.visitor = visitor{present: true, staysAlone: true}
	w.run(2 * time.Second)
	w.stopAll()
	w.run(2 * session)
	require.True(t, w.guardAtKafka())

	w.visitor = visitor{}
	w.run(10 * time.Second)
	require.False(t, w.guardAtKafka())
}
