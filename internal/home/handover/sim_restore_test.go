package handover

import (
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// restoreState is a restore of Kafka in the simulation. The log has regrown at once, so only the mirror can tell.
type restoreState struct {
	pending bool // the daemon still has the offsets of the lost records
	// unread has the first new record of each partition, until a pod starts there or earlier.
	unread map[int]int
}

// restoreBrokers takes Kafka back to a copy while the group runs on the daemon. The copy may lack the guard member.
func (w *world) restoreBrokers() {
	if w.record.Phase != home.Guarded && w.record.Phase != home.Unguarded || w.scaled || len(w.kafka.members)+len(w.kafka.staged) > 0 || w.holders(&w.daemon) == 0 || w.kafka.offsets != w.linked {
		return
	}
	if slices.ContainsFunc(w.pods, func(p *pod) bool { return p.gateway == nil }) {
		return
	}
	w.note("Kafka is restored")
	w.mayRepeat, w.restore.unread = true, make(map[int]int)
	for p, offset := range w.kafka.offsets[:quiet] {
		if offset > 0 {
			w.kafka.offsets[p] = w.rand.IntN(offset)
			w.restore.pending, w.restore.unread[p] = true, w.kafka.offsets[p]
		}
	}
	if w.rand.IntN(2) == 0 {
		w.guardUntil, w.exposed = time.Time{}, w.now
	}
	for deadline := w.now.Add(10 * time.Minute); len(w.restore.unread) > 0; w.run(time.Second) {
		if !w.cut() {
			w.stopPod(w.podIn(slots))
		}
		if w.now.After(deadline) {
			w.violate("the group has skipped the new records from %v", w.restore.unread)
		}
	}
}

func (r *restoreState) started(partition, at int) {
	if first, ok := r.unread[partition]; ok && at <= first {
		delete(r.unread, partition)
	}
}

// followRestore models the mirror before a write, and reports whether it may write.
func (l *leader) followRestore() bool {
	l.restored = l.restore.pending && len(l.daemon.members) > 0
	if l.restore.pending && !l.restored {
		l.daemon.copyFrom(&l.kafka)
		l.daemon.staged = nil // the commit overtakes them
		l.linked, l.restore.pending = l.kafka.offsets, false
	}
	return !l.restored
}

func TestAGroupWithoutAGuardMemberGoesBackAfterARestore(t *testing.T) {
	w := takenOver(t)
	w.denied, w.guardUntil = []Op{Join}, time.Time{}
	w.run(10 * time.Second)
	w.linked = w.kafka.offsets
	w.expect(0, home.Unguarded, &w.daemon)
	w.restoreBrokers()
	if w.restore.unread == nil {
		w.violate("Kafka was not restored")
	}
}

func TestAGroupGoesBackAfterARestore(t *testing.T) {
	for _, kind := range podKinds {
		for seed := range uint64(4) {
			w := newWorld(t, "restore", seed, kind)
			w.stopAll()
			w.run(session)
			w.roll(true, time.Minute)
			w.run(10 * time.Second)
			w.restoreBrokers()
			if w.restore.unread == nil {
				w.violate("the group was not guarded")
			}
			w.roll(true, 30*time.Second)
		}
	}
}
