package handover

import (
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// acl is what the daemon's user may do with the group at Kafka.
type acl int

const (
	mayRead acl = iota
	mayDescribe
	mayNothing
)

// rights is the part of a world that concerns its ACLs.
type rights struct {
	acl       acl
	revokedAt time.Time
	denials   int // that Kafka has logged for the group on Kafka, under this leader and record
	counted   struct {
		leader *leader
		epoch  uint64
	}
}

const missingACL = "an ACL is missing"

// changeACL revokes a right, or grants all again.
func (w *world) changeACL() {
	if w.acl != mayRead {
		w.setACL(mayRead)
		return
	}
	w.setACL(mayDescribe + acl(w.rand.IntN(2)))
}

func (w *world) setACL(to acl) {
	w.note("the ACL becomes %d", to)
	w.acl, w.revokedAt, w.denials = to, w.now, 0
}

// denies reports whether Kafka denies an operation from its start. A write with DESCRIBE fails only once it has something to commit.
func (w *world) denies(op Op) bool {
	switch op { //nolint:exhaustive // The others need DESCRIBE, or nothing.
	case Probe, Join, Resume, Leave, PinAtKafka, EndPins:
		return w.acl != mayRead
	}
	return w.acl == mayNothing && (needsKafka(op) || op == FindPins)
}

// deny models the driver, which keeps the verdict of a group on Kafka.
func (l *leader) deny() Result {
	if l.record.Phase != home.OnKafka {
		return Result{Outcome: Denied}
	}
	l.missing = missingACL
	if l.counted.leader != l || l.counted.epoch != l.record.Epoch {
		l.counted.leader, l.counted.epoch = l, l.record.Epoch
		l.denials = 0
	}
	if l.action.Op != Leave { // a guard member that cannot leave expires
		l.denials++
	}
	if l.denials > 10 {
		l.violate("Kafka's log fills with denials")
	}
	return Result{Outcome: Denied}
}

// repeatProof ends a pause once the ACL is there.
func (l *leader) repeatProof() {
	if l.missing == "" || l.record.Phase == home.OnKafka && (l.acl != mayRead || l.cut() || !l.once(5*time.Second)) {
		return
	}
	l.missing = ""
	if l.action.Op == Wait {
		l.done = l.now
	}
}

// unproved models the proof of a look, for a group that the daemon does not store.
func (w *world) unproved() bool {
	if w.acl == mayRead || w.record.Phase != home.None || w.daemon.offsets[0] != noOffset || len(w.daemon.members) > 0 {
		return false
	}
	w.store(w.record.Successor(home.OnKafka, w.now.UnixMilli()), missingACL)
	w.leader.missing = missingACL
	return true
}

// checkRights fails if a group leaves Kafka without a proof. One that is on the daemon goes on without a guard member.
func (w *world) checkRights() {
	switch {
	case w.acl == mayRead:
	case w.record.Phase == home.TakingOver && w.leftKafka.Sub(w.revokedAt) > 2*requestTimeout:
		w.violate("a takeover begins without a proof")
	case w.record.Phase != home.None && w.record.Phase != home.OnKafka:
		w.mayRepeat, w.exposed = true, w.now
	}
}

func TestAGroupMovesOnlyOnceItsACLIsGranted(t *testing.T) {
	for _, kind := range podKinds {
		for _, revoked := range []acl{mayDescribe, mayNothing} {
			for _, stops := range []bool{false, true} {
				w := newWorld(t, t.Name(), 1, kind)
				w.setACL(revoked)
				for range 2 {
					if stops {
						w.stopAll()
						w.run(2 * session)
					}
					for slot := range slots {
						w.replace(slot, true)
					}
					w.run(2 * session)
					w.expect(0, home.OnKafka, &w.kafka)
					w.crash()
				}
				w.setACL(mayRead)
				w.roll(true, 30*time.Second)
				if w.mayRepeat {
					w.violate("the run has excused repeats")
				}
			}
		}
	}
}

func TestAGroupWhoseACLIsRevokedGoesOn(t *testing.T) {
	for _, revoked := range []acl{mayDescribe, mayNothing} {
		w := takenOver(t)
		w.setACL(revoked)
		w.runUndisturbed(5 * time.Minute)
		w.expect(0, home.Unguarded, &w.daemon)
		if !w.leader.machine.Exposed() {
			w.violate("the group does not show as unguarded")
		}
		w.setACL(mayRead)
		w.runUndisturbed(2 * maxDeniedPause)
		w.expect(0, home.Guarded, &w.daemon)
	}
}
