package handover

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of TestRandomRollouts")
	seeds     = flag.Uint64("seeds", usualSeeds, "its number of seeds")
)

const (
	tick  = 100 * time.Millisecond
	slots = 3

	usualSeeds = 300
)

// world is a simulation of one group, its pods, both homes and three gateways around the real [Machine].
type world struct {
	t    *testing.T
	name string
	rand *rand.Rand
	now  time.Time
	log  []string

	kind          podKind
	pods          []*pod
	joins         int
	ends, handled offsets
	quietFetched  bool

	kafka, daemon coordinator
	linked        offsets       // Kafka's, when the daemon last took or wrote them
	guardUntil    time.Time     // the end of the guard member's session
	guardSession  time.Duration // the session timeout that Kafka grants it
	record        home.Record
	leftKafka     time.Time // the start of the last takeover
	gateways      []*gateway
	order         order   // all gateways have it
	leader        *leader // nil until electedAt
	electedAt     time.Time
	restore       restoreState
	cutUntil      time.Time

	disabled, unselected, mirrored bool
	denied                         []Op
	rights
	situations

	unfit  bool // the guard member has another topology than the pods
	scaled bool

	visitor visitor

	nextFault func(Op) fault
	mayRepeat bool      // a pod was killed, or the daemons were cut off
	exposed   time.Time // when Kafka last was unreachable or denied the join, and had no guard member
}

func newWorld(t *testing.T, name string, seed uint64, kind podKind) *world {
	w := &world{t: t, name: name, rand: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(86400, 0).UTC(), kind: kind, guardSession: session}
	w.nextFault = func(Op) fault { return noFault }
	w.kafka.offsets[quiet] = noOffset
	for p := range partitions {
		w.daemon.offsets[p], w.linked[p] = noOffset, noOffset
	}
	for slot := range slots {
		w.gateways = append(w.gateways, &gateway{seen: make(map[string]Sighting)})
		w.addPod(slot, false)
	}
	w.run(5 * time.Second)
	return w
}

func (w *world) note(format string, args ...any) {
	w.log = append(w.log, w.now.Format("15:04:05.0 ")+fmt.Sprintf(format, args...))
}

func (w *world) violate(format string, args ...any) {
	w.note("violation: "+format, args...)
	w.t.Fatalf("%s, %s:\n%s", w.name, w.kind.name, strings.Join(w.log[max(0, len(w.log)-20):], "\n"))
}

func (w *world) between(least, most time.Duration) time.Duration {
	return least + time.Duration(w.rand.Int64N(int64(most-least)))
}

func (w *world) once(every time.Duration) bool { return w.now.UnixNano()%int64(every) == 0 }
func (w *world) cut() bool                     { return w.now.Before(w.cutUntil) }
func (w *world) guardAtKafka() bool            { return w.now.Before(w.guardUntil) }

func (w *world) cutFor(d time.Duration) {
	w.note("cut off for %v", d)
	w.cutUntil, w.mayRepeat = w.now.Add(d), true
}

func (w *world) crash() {
	w.note("the leader dies")
	w.leader, w.electedAt = nil, w.now.Add(w.between(time.Second, 3*time.Second))
	w.daemon.closed = false
}

func (w *world) store(r home.Record, reason string) {
	w.note("%s: %s", r.Phase, reason)
	if w.record.Phase == home.TakingOver && r.Phase == home.Guarded && w.quietFetched {
		w.ends[quiet]++
	}
	for p := range partitions {
		if w.record.Phase == home.Returning && r.Phase == home.OnKafka && w.kafkaLacks(p) {
			w.violate("Kafka becomes the home without the offset of partition %d", p)
		}
	}
	if w.record.Phase == home.OnKafka {
		w.leftKafka = w.now
	}
	if r.Phase == home.None {
		r.Mark = 0
	} else if r.Mark == 0 {
		r.Mark = r.Epoch
	}
	w.record = r
}

func (w *world) run(d time.Duration) {
	for range d / tick {
		w.now = w.now.Add(tick)
		w.ends[w.rand.IntN(quiet)]++
		for _, c := range []*coordinator{&w.kafka, &w.daemon} {
			c.endTransactions(w.now)
			if w.once(time.Second) {
				c.remove(func(m *member) bool { return w.now.Sub(m.heard) > session })
			}
		}
		w.checkRights()
		w.excuseSituations()
		w.checkVisit()
		w.checkOverlap() // the guard member may have expired just now, and a fault of the leader's step can start a pod
		if w.leader != nil {
			w.leader.step()
		} else if !w.now.Before(w.electedAt) {
			w.leader = &leader{world: w}
		}
		w.checkOverlap()
		w.gateways[w.rand.IntN(slots)].record = w.record
		for _, p := range w.pods {
			p.consume()
			if !w.now.Before(p.due) {
				p.request()
			}
		}
	}
}

// maxOverlap covers a join that times out, the watch, the revocation and an election.
const maxOverlap = joinTimeout + 20*time.Second

func (w *world) mayOverlap() bool { return w.now.Sub(w.exposed) < maxOverlap }

// checkOverlap allows owners on both sides only until the leader can have seen them. A group that cannot return goes on.
func (w *world) checkOverlap() {
	both := w.holders(&w.kafka) > 0 && w.holders(&w.daemon) > 0
	goesOn := w.kind.bound && (both || !w.guardAtKafka() && len(w.kafka.members) > 0 && len(w.daemon.members) > 0)

	unreachable := w.now.Before(w.cutUntil.Add(requestTimeout)) // a request from the cut has yet to time out
	if !w.guardAtKafka() && (unreachable || (slices.Contains(w.denied, Join) || w.visitor.present) && !both) || goesOn && w.mayOverlap() {
		w.exposed = w.now
	}
	if both && !w.mayOverlap() {
		w.violate("both sides go on consuming")
	}
}

func (w *world) holders(side *coordinator) (n int) {
	for _, p := range w.pods {
		if p.home == side && slices.Contains(p.holds[:], true) {
			n++
		}
	}
	return n
}

func (w *world) addPod(slot int, throughDaemon bool) {
	w.note("pod %d starts, through the daemon: %t", slot, throughDaemon)
	p := &pod{world: w, slot: slot}
	if throughDaemon {
		p.gateway = w.gateways[slot]
	}
	w.pods = append(w.pods, p)
	p.request()
}

func (w *world) podIn(slot int) *pod {
	if i := slices.IndexFunc(w.pods, func(p *pod) bool { return p.slot == slot }); i >= 0 {
		return w.pods[i]
	}
	return nil
}

func (w *world) addCanary() {
	if w.podIn(slots) == nil {
		w.addPod(slots, false)
	}
}

// stopPod accepts nil.
func (w *world) stopPod(p *pod) {
	if p == nil {
		return
	}
	for !p.killed && !p.stop() {
		w.run(tick)
	}
	w.note("pod %d stops", p.slot)
	w.pods = slices.DeleteFunc(w.pods, func(other *pod) bool { return other == p })
}

func (w *world) kill(p *pod) {
	p.killed, w.mayRepeat = true, true
	w.stopPod(p)
}

// replace starts the new pod first, unless it is static.
func (w *world) replace(slot int, throughDaemon bool) {
	old := w.podIn(slot)
	if w.kind.static {
		w.stopPod(old)
		old = nil
	}
	w.addPod(slot, throughDaemon)
	w.run(w.between(0, 6*time.Second))
	w.stopPod(old)
}

// roll replaces all pods, and waits until each has work at its home.
func (w *world) roll(toDaemon bool, within time.Duration) {
	for slot := range slots {
		w.replace(slot, toDaemon)
	}
	arrived := func() bool {
		onDaemon := w.holders(&w.daemon) == slots && w.record.Phase == home.Guarded
		onKafka := w.holders(&w.kafka) == slots && !w.guardAtKafka()
		return toDaemon && onDaemon || (!toDaemon || w.kind.bound) && onKafka
	}
	for deadline := w.now.Add(within); !arrived(); w.run(2 * time.Second) {
		if !w.cut() {
			w.stopPod(w.podIn(slots))
		}
		if w.now.After(deadline) {
			w.violate("the group stays in the phase %s", w.record.Phase)
		}
	}
}

func (w *world) stopAll() {
	for len(w.pods) > 0 {
		w.stopPod(w.pods[0])
	}
}

// tour rolls to the daemon, restarts all pods there, and rolls back and forth.
func (w *world) tour(within time.Duration) {
	w.roll(true, within)
	w.stopAll()
	w.run(10 * time.Second)
	for _, toDaemon := range []bool{true, false, true} {
		w.roll(toDaemon, within)
	}
}

func TestEachMoveTakesAtMostHalfAMinute(t *testing.T) {
	for _, kind := range podKinds {
		w := newWorld(t, "no faults", 1, kind)
		w.tour(30 * time.Second)
		w.stopAll()
		w.run(session + 10*time.Second)
		if w.record.Phase != home.Unguarded || w.guardAtKafka() || w.kafka.offsets != w.daemon.offsets {
			w.violate("an empty group keeps its guard member, or Kafka lacks its offsets")
		}
	}
}

func TestRolloutThatStopsHalfwayIsLeftAlone(t *testing.T) {
	w := newWorld(t, "halfway", 1, podKinds[0])
	w.replace(0, true)
	before := w.record
	w.run(time.Hour)
	if w.record.Epoch != before.Epoch || w.holders(&w.kafka) != slots {
		w.violate("the group was disturbed")
	}
	w.roll(true, 30*time.Second)
}

// A step is the first use of an operation under one record.
func TestFaultAtEachStep(t *testing.T) {
	type step struct {
		epoch uint64
		op    Op
	}
	for _, kind := range podKinds {
		for f := crashBefore; f < faults; f++ {
			for at, struck := 1, true; struck; at++ {
				w := newWorld(t, fmt.Sprintf("fault %d at step %d", f, at), 1, kind)
				steps := make(map[step]bool)
				struck = false
				w.nextFault = func(op Op) fault {
					steps[step{w.record.Epoch, op}] = true
					if struck || len(steps) != at {
						return noFault
					}
					struck = true
					return f
				}
				w.tour(5 * time.Minute)
			}
		}
	}
}

// With the usual number of seeds or more, the simulation must take every transition of the table.
func TestRandomRollouts(t *testing.T) {
	taken = transitions{}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		w := newWorld(t, fmt.Sprintf("-seed %d", seed), seed, podKinds[seed%uint64(len(podKinds))])
		rough, calm := w.rand.IntN(2) == 0, w.nextFault
		w.nextFault = func(op Op) fault {
			// The lease has room for one election.
			if w.rand.IntN(25) > 0 || w.now.Sub(w.electedAt) < session/2 && w.now.Sub(w.cutUntil) < session {
				return noFault
			}
			f := crashBefore + fault(w.rand.IntN(int(newcomer)))
			w.note("fault %d at operation %d", f, op)
			return f
		}
		w.brittle = rough && w.rand.IntN(2) == 0
		for range 25 {
			if w.rand.IntN(2) == 0 {
				w.beginSituation(rough)
			}
			w.disturb(rough)
			w.run(w.between(0, 20*time.Second))
		}
		w.nextFault = calm
		w.endSituations()
		w.setACL(mayRead)
		w.roll(true, 15*time.Minute)
		w.roll(false, 5*time.Minute)
	}
	if missed := taken.missed(); *firstSeed == 1 && *seeds >= usualSeeds && missed != nil {
		t.Errorf("no random step has led to these transitions:\n%s", strings.Join(missed, "\n"))
	}
}

// disturb kills pods and cuts the daemons off only if rough. Otherwise no record may repeat.
func (w *world) disturb(rough bool) {
	w.stopPod(w.podIn(slots))
	if rough && w.rand.IntN(8) == 0 {
		w.restoreBrokers()
	}
	if w.kind.bound && w.rand.IntN(4) == 0 {
		[]func(){w.changeTopology, w.scaleAndExport}[w.rand.IntN(2)]()
		return
	}
	if w.rand.IntN(8) == 0 && (rough || w.acl != mayRead || w.record.Phase == home.None || w.record.Phase == home.OnKafka) {
		w.changeACL()
	}
	if w.rand.IntN(4) == 0 {
		w.visit(rough)
	}
	switch n := w.rand.IntN(10); {
	case n < 4:
		for slot := range slots {
			w.replace(slot, true)
		}
	case n < 6:
		w.replace(w.rand.IntN(slots), w.rand.IntN(2) == 0)
	case n == 6:
		w.stopAll()
	case n == 7 && w.now.Sub(w.electedAt) > session:
		w.crash()
	case n == 8 && rough:
		w.cutFor(w.between(time.Second, 2*session))
	case n == 9 && rough && len(w.pods) > 0:
		w.kill(w.pods[0])
	}
}
