package fence_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of TestRandomScalings")
	seeds     = flag.Uint64("seeds", 300, "its number of seeds")
)

const (
	process    = "-0b6cf1f2-5d3c-4c11-9f0e-7a1d2c3b4e5f"
	consumerID = "app" + process + "-StreamThread-1-consumer"
	adminID    = "app" + process + "-admin"
	bystander  = "app-2" + process + "-StreamThread-1-consumer"
	input      = "app-words-repartition"
)

// omission is a duty of the daemons around the rule that a world neglects.
type omission string

const (
	awaitAll   omission = "the wait for unreachable daemons"
	syncCopy   omission = "the sync before an acknowledgement"
	resetConns omission = "the reset of connections"
	catchUp    omission = "the catch-up of a new replica"
)

// daemon has indexes into world.log.
type daemon struct {
	applied, durable int
	announced        int // the log's end at its start
	cutOff           bool
	removed          bool
	newReplica       bool
	listed           bool
	witnessed        scale.Apps
}

// world is an application on one real partition, with its command, its daemons and Kafka. Any of them may rest for any time.
type world struct {
	*rand.Rand
	omits omission
	// removals leaves removed daemons running. Only a mark stops those at once, so every position has an epoch then.
	removals bool

	log     []scale.Apps // the committed states
	daemons []*daemon
	unacked []*daemon // of the last record

	topics      []string
	stateFactor int32 // by which the changelogs are divided
	leaderEpoch int32
	now         int64

	consumers [2]consumer
	violation string
	seen      map[string]int
}

func (w *world) app() *scale.App { return w.log[len(w.log)-1].Named("app") }

func (w *world) knowledge(d *daemon) fence.Knowledge {
	return fence.Knowledge{Apps: w.log[d.applied], Witnessed: d.witnessed, Blind: !d.listed || d.newReplica}
}

func (w *world) require(holds bool, format string, args ...any) {
	if !holds && w.violation == "" {
		w.violation = fmt.Sprintf("step %d: ", w.now) + fmt.Sprintf(format, args...)
	}
}

func (w *world) commit(phase scale.Phase) {
	next := &scale.App{Name: "app", Factor: 1, Inputs: []scale.Input{{Topic: input, ID: [16]byte{1}, Partitions: 1, Repartition: true}}}
	if w.app() != nil {
		next = w.app().Clone()
	}
	next.Phase = phase
	if phase == scale.Copying {
		next.Target = 2 * next.Factor
	}
	apps := w.log[len(w.log)-1]
	next, err := apps.Successor(next, w.now)
	if err != nil {
		panic(err)
	}
	w.log = append(w.log, apps.With(next))
	w.unacked = slices.Clone(w.daemons)
	w.seen[phase.String()]++
}

// outdated reports whether a restore has lost a scaling. Unlike a daemon, the command is sure to know.
func (w *world) outdated() bool {
	factor := int32(1)
	if a := w.app(); a != nil && a.Phase == scale.Copied {
		factor = a.Target
	} else if a != nil {
		factor = a.Factor
	}
	return w.stateFactor > factor
}

// command takes the next step of a scaling.
func (w *world) command() {
	switch a := w.app(); {
	case w.outdated():
	case a == nil || a.Phase == scale.Open:
		if w.stateFactor < 16 && w.IntN(8) == 0 {
			w.commit(scale.Copying)
		}
	case a.Phase == scale.Shown || a.Phase.Leased() && w.IntN(20) == 0:
		w.commit(scale.Open)
	case a.Phase == scale.Draining && !w.mayCutOver():
	case a.Phase == scale.Copied && w.stateFactor < a.Target:
		w.topics = append(w.topics, fence.Witness(a.Name, a.Target))
		w.stateFactor = a.Target
	default:
		w.commit(a.Phase + 1)
	}
}

func (w *world) mayCutOver() bool {
	awaited := func(d *daemon) bool { return !d.removed && (!d.cutOff || w.omits != awaitAll) }
	return !slices.ContainsFunc(w.unacked, awaited) && !slices.ContainsFunc(w.consumers[:], func(c consumer) bool { return c.member })
}

// follow lets a daemon do the work that needs the leader.
func (w *world) follow(d *daemon) {
	switch {
	case d.cutOff || d.removed:
	case d.applied < len(w.log)-1:
		d.applied += 1 + w.IntN(len(w.log)-1-d.applied)
	case w.app().Paused() && slices.Contains(w.unacked, d):
		if w.omits != syncCopy {
			d.durable = d.applied
		}
		if w.omits != resetConns && w.knowledge(d).Client(consumerID).Held {
			w.disconnect(d)
		}
		w.unacked = slices.DeleteFunc(w.unacked, func(other *daemon) bool { return other == d })
	}
	if d.newReplica && !d.cutOff && !d.removed && d.applied >= d.announced {
		d.durable = d.applied
		d.newReplica = false
	}
}

func (w *world) list(d *daemon) {
	if !d.listed {
		d.witnessed = fence.Witnessed(w.topics)
		d.listed = true
	}
}

func (w *world) restart(d *daemon) {
	w.disconnect(d)
	d.applied = d.durable
	d.announced = len(w.log) - 1
	d.listed = false
	d.witnessed = nil
}

func (w *world) wipe(d *daemon) {
	d.durable = 0
	d.newReplica = w.omits != catchUp
	w.restart(d)
}

// restore stops all daemons, and starts one from a backup. The consumers keep running.
func (w *world) restore() {
	w.log = w.log[:1+w.IntN(len(w.log))]
	for _, d := range w.daemons {
		d.removed = false
		w.wipe(d)
	}
	last := len(w.log) - 1
	*w.daemons[0] = daemon{applied: last, durable: last}
	w.unacked = slices.Clone(w.daemons)
	for i := range w.consumers {
		w.consumers[i].member = false
	}
}

func (w *world) disturb(d *daemon, c *consumer) {
	switch n := w.IntN(100); {
	case n < 60 && d.removed && w.IntN(10) > 0: // nobody looks after it
	case n < 25:
		d.cutOff = w.IntN(3) == 0
	case n < 45:
		w.restart(d)
	case n < 55:
		w.wipe(d)
	case n < 60:
		d.durable = d.applied
	case n < 65:
		w.leaderEpoch++
	case n < 70:
		c.member = false // its session ends, and it runs on
	case n < 72 && w.removals && d != w.daemons[0]:
		d.removed = true
	case n == 72:
		w.restore()
	default:
		c.newest = -1 // as after UNKNOWN_TOPIC_OR_PARTITION, or a new bootstrap
	}
}

func (w *world) step() {
	w.now++
	d, c := w.daemons[w.IntN(len(w.daemons))], &w.consumers[w.IntN(len(w.consumers))]
	switch n := w.IntN(100); {
	case n < 10:
		w.disturb(d, c)
	case n < 30:
		w.command()
	case n < 50:
		w.follow(d)
	case n < 58:
		w.list(d)
	case n < 66:
		w.heartbeat(c, d)
	case n < 76:
		w.metadata(c, d)
	case n < 92:
		w.fetch(c, d)
	case n < 97:
		w.receive(c)
	case !d.removed:
		w.purge(c, d)
	}
	known := w.knowledge(d)
	w.require(known.Blind || !known.Client(bystander).Confined(), "an application that was never scaled is held")
}

// finale heals all faults. The application must then run, unless a restore has lost its scaling.
func (w *world) finale() {
	settle := func() {
		for _, d := range w.daemons {
			d.cutOff = false
			d.removed = false
			d.applied = len(w.log) - 1
			w.follow(d)
			w.list(d)
		}
	}
	w.consumers = [2]consumer{}
	for settle(); w.app().Paused() && !w.outdated(); settle() {
		w.command()
	}
	for _, d := range w.daemons {
		c := new(consumer)
		w.heartbeat(c, d)
		w.metadata(c, d)
		w.fetch(c, d)
		w.fetch(c, d)
		w.require(w.outdated() == (c.from == nil), "scaling lost: %v, but records served: %v", w.outdated(), c.from != nil)
	}
	if w.outdated() {
		w.seen["stopped"]++
	}
}

func simulate(seed uint64, omits omission, seen map[string]int) (violation string) {
	w := &world{
		Rand: rand.New(rand.NewPCG(seed, 0)), omits: omits, removals: seed%3 == 0, seen: seen,
		log: []scale.Apps{nil}, daemons: []*daemon{{}, {}, {}}, stateFactor: 1,
	}
	if w.removals && w.IntN(2) == 0 {
		w.daemons[2].removed = true
	}
	for range 500 {
		w.step()
	}
	w.finale()
	return w.violation
}

func TestRandomScalings(t *testing.T) {
	seen := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		if violation := simulate(seed, "", seen); violation != "" {
			t.Fatalf("violation: seed %d, %s", seed, violation)
		}
	}
	t.Log(seen)
}

func TestEachDutyOfTheDaemonsIsNeeded(t *testing.T) {
	for _, omits := range []omission{awaitAll, syncCopy, resetConns, catchUp} {
		seed := uint64(1)
		for ; simulate(seed, omits, map[string]int{}) == ""; seed++ {
			require.Less(t, seed, uint64(5000), "no wrong result without %s", omits)
		}
		t.Logf("without %s: seed %d", omits, seed)
	}
}
