package handover

import (
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

func (w *world) expect(after time.Duration, phase home.Phase, side *coordinator) {
	w.run(after)
	if w.record.Phase != phase || w.holders(side) < slots || w.guardAtKafka() != (phase == home.Guarded) {
		w.violate("want the phase %s; it is %s, and %d pods have work", phase, w.record.Phase, w.holders(side))
	}
}

func takenOver(t *testing.T) *world {
	w := newWorld(t, t.Name(), 1, podKinds[0])
	w.roll(true, 30*time.Second)
	return w
}

func TestRestoredGroupResumesAtKafkasOffsets(t *testing.T) {
	w := takenOver(t)
	record, own, linked := w.record, w.daemon.offsets, w.linked
	w.run(time.Minute)
	w.stopAll()
	w.run(time.Minute)
	w.crash()
	w.record = record
	w.daemon.offsets, w.linked = own, linked
	w.run(5 * time.Second)
	w.roll(true, 30*time.Second)
}

func TestGroupFollowsItsSelection(t *testing.T) {
	w := takenOver(t)
	w.unselected = true
	w.expect(time.Minute, home.OnKafka, &w.kafka)
	w.unselected = false
	w.expect(30*time.Second, home.Guarded, &w.daemon)
}

// The first guard member may have been classic, or not have learned the group's consumer.session.timeout.ms.
func TestALaterGuardMemberMayHaveAShorterSession(t *testing.T) {
	w := takenOver(t)
	w.roll(false, 30*time.Second)
	w.guardSession = session / 3
	w.roll(true, 30*time.Second)
}

func TestSwitchingHomesOffDropsTheRecord(t *testing.T) {
	w := takenOver(t)
	w.disabled = true
	w.expect(30*time.Second, home.None, &w.daemon)
}

func TestGroupOfTheDaemonIsGuardedOnlyWhileMirrored(t *testing.T) {
	w := newWorld(t, t.Name(), 1, podKinds[0])
	w.stopAll()
	w.daemon.offsets, w.kafka.offsets = w.kafka.offsets, w.daemon.offsets
	for slot := range slots {
		w.addPod(slot, true)
	}
	for range 2 {
		w.mirrored = false
		w.expect(30*time.Second, home.None, &w.daemon)
		w.mirrored = true
		w.expect(5*time.Second, home.Guarded, &w.daemon)
	}
	w.roll(false, 30*time.Second)
}

func TestRefusedOffsetsCallAReturnOff(t *testing.T) {
	w := takenOver(t)
	w.denied = []Op{Write}
	w.addCanary()
	w.expect(10*time.Minute, home.Guarded, &w.daemon)
	w.denied = nil
	w.expect(11*time.Minute, home.OnKafka, &w.kafka)
}

func TestSlowMembersAreWaitedFor(t *testing.T) {
	w := newWorld(t, t.Name(), 1, podKind{name: "slow", beat: 3 * time.Second, rounds: 150})
	w.roll(true, 10*time.Minute)
	w.addCanary()
	w.expect(3*time.Minute, home.OnKafka, &w.kafka)
}
