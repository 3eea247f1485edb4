package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// The random steps of a group that stands for Kafka Streams.

// runsGuarded reports whether the group runs on the daemon, and only there.
func (w *world) runsGuarded() bool {
	return w.record.Phase == home.Guarded && w.leader != nil && w.leader.guard.Held && !w.cut() && len(w.kafka.members) == 0 && w.holders(&w.daemon) > 0
}

// changeTopology stands for a release whose instances the guard member no longer fits.
func (w *world) changeTopology() {
	if !w.runsGuarded() {
		return
	}
	w.note("the topology changes")
	w.unfit, w.exposed = true, w.now // the group is unguarded while a new guard member replaces the old one
	w.calmly(func() { w.run(session) })
	if w.unfit && w.runsGuarded() && !w.leader.machine.backsOff() && !slices.Contains(w.denied, Join) {
		w.violate("the guard member keeps its topology")
	}
}

// scaleAndExport scales the running application, lets a pod wait at Kafka while it stops, and takes it to Kafka by an export.
func (w *world) scaleAndExport() {
	if !w.runsGuarded() || w.unfit {
		return
	}
	w.note("the application is scaled")
	w.scaled = true
	w.calmly(func() {
		w.run(w.between(0, 10*time.Second))
		w.addCanary()
		w.run(2 * time.Second) // one that joins while the guard member leaves is like one that starts afterwards
		for slot := range slots {
			w.stopPod(w.podIn(slot))
		}
		w.run(2 * session)
		if w.holders(&w.kafka) > 0 {
			w.violate("a scaled application runs at Kafka")
		}
		w.stopAll()
		w.run(2 * session)
	})
	w.note("the application is exported")
	w.scaled = false
	w.kafka.copyFrom(&w.daemon)
	w.linked = w.kafka.offsets
}

// calmly runs f without faults.
func (w *world) calmly(f func()) {
	faults, brittle := w.nextFault, w.brittle
	w.brittle, w.failingUntil, w.ambush = false, nil, nil
	w.nextFault = func(Op) fault { return noFault }
	f()
	w.nextFault, w.brittle = faults, brittle
}
