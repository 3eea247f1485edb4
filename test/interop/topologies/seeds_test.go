package topologies

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/shard"
)

// With the streams protocol, at least minScaled of the seeds from 1 to allSeeds scale wholly or in part.
const allSeeds, minScaled = 60, 54

var (
	firstSeed = flag.Int("seed", 1, "the first seed")
	seeds     = flag.Int("seeds", allSeeds, "the number of seeds")
	seedShard shard.Shard

	protocols = []string{"streams", "classic"}
)

func init() { flag.Var(&seedShard, "shard", "I/N: only every N-th seed") }

// The outcomes of a seed.
const (
	wholly  = "scaled wholly, twice, with equal results"
	inPart  = "scaled in part, twice, with equal results"
	refused = "refused untouched"
	failed  = "failed"
)

// Each generated application is scaled twice, once with a killed command, and gets a backlog and a second release. At last it is undone,
// by turns with --rewind, and runs on plain Kafka. After each step its results equal those of the same application on plain Kafka.
func TestSeeds(t *testing.T) {
	require.Positive(t, *firstSeed)
	require.Positive(t, *seeds)
	host := startHost(t)
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			counts := &tally{counts: map[string]int{}}
			t.Cleanup(func() { counts.conclude(t, protocol) })
			for row := range *seeds {
				if seed := *firstSeed + row; seedShard.Has(row) {
					t.Run(fmt.Sprint(seed), func(t *testing.T) { playSeed(t, host, seed, protocol, counts) })
				}
			}
		})
	}
}

func playSeed(t *testing.T, h host, seed int, protocol string, counts *tally) {
	t.Parallel()
	outcome := failed
	defer func() { counts.add("seeds", outcome) }()
	s := generate(seed, protocol)
	t.Log(s)
	r := newRun(t, h, fmt.Sprint(protocol, seed), s)
	r.tally, r.asked = counts, true
	if played := r.play(); !t.Failed() {
		outcome = played
	}
}

// A run plays a scenario.
type run struct {
	*pair
	*scenario
	tally   *tally
	release []node
	kept    bool // some part has been left whole
}

func newRun(t *testing.T, h host, name string, s *scenario) *run {
	r := &run{scenario: s, tally: &tally{counts: map[string]int{}}, release: s.releases[0]}
	r.pair = newPair(t, h, name, s.setup, r)
	r.createInputs(r.release)
	return r
}

func (r *run) topology() any { return r.release }

func (r *run) play() (outcome string) {
	r.begin()
	if !r.scale(r.scalings[0]) {
		r.finish()
		return refused
	}
	r.subject.settings["num.stream.threads"] = r.threads
	if r.wiped {
		r.subject.replaceDisk()
		if has(r.release, "unloggedCount") { // both must lose that state
			r.reference.replaceDisk()
		}
	}
	r.restartWithBacklog(31)
	r.compare("after the backlog")

	releaseFirst := r.releaseFirst && r.mustScale(r.releases[1])
	if releaseFirst {
		r.deploy()
	}
	require.True(r.T, r.scale(r.scalings[1]), "the second scaling was refused")
	if !releaseFirst {
		r.deploy()
	}
	r.undo()
	r.finish()
	if r.kept {
		return inPart
	}
	return wholly
}

// deploy checks the second release, and restarts both applications as that. If it is refused, they go on as the first.
func (r *run) deploy() {
	r.release = r.releases[1]
	added := r.nodes[len(r.releases[0]):]
	r.createInputs(added)
	if !r.admit(added) {
		r.tally.add("second releases", "refused, since a divided task would read other keys")
		r.release = r.releases[0]
		r.subject.saveDescription(r.release)
		r.resume("after the refusal of the release")
		return
	}
	r.tally.add("second releases", "deployed")
	for _, n := range r.releases[0] {
		// What a removed outer join still holds is never emitted, and how much that is varies on plain Kafka too: see [pair.due].
		if !slices.ContainsFunc(r.release, func(kept node) bool { return kept.ID == n.ID }) {
			r.ignored = append(r.ignored, n.resultPrefixes()[2])
		}
	}
	if has(r.release, "globalTable") {
		// Kafka Streams 4.4 does not start if a global table has got the number of a sub-topology with directories on the disk.
		r.subject.replaceDisk()
		r.reference.replaceDisk()
	}
	first := r.input(r.nodes[0])
	r.tasks = tasks{first: r.tasks[first]}
	for _, n := range r.release {
		switch {
		case !n.isSource() || n.is("globalTable"):
		case sharesPart(r.release, n, node.hasFixedSize):
			r.tasks[r.input(n)] = r.partitions
		case !r.kept:
			r.tasks[r.input(n)] = r.partitions * r.factor
		}
	}
	r.restartWithBacklog(7)
	r.compare("in the second release")
}

// admit reports whether the command lets the release run. Where the operator cannot vouch for a part, it keeps a new topic before that.
func (r *run) admit(added []node) bool {
	var flags, keeps []string
	for _, n := range r.release {
		if n.isSource() && !n.is("globalTable") && r.protocol == "classic" && sharesPart(r.release, n, node.hasFixedSize) { // no description has sizes
			flags = append(flags, "--input="+r.input(n)+"=keep")
		}
	}
	for _, n := range added {
		if n.is("partitionedThrough") || n.isOwnTopic() && sharesPart(r.release, n, node.readsOtherKeys) {
			keeps = append(keeps, "--input="+r.subject.ownTopic(n)+"=keep")
		}
	}
	flags, refusal := r.checkRelease(flags...)
	if keeps != nil {
		require.NotEmpty(r.T, refusal, "a part with an obstacle would be divided")
		for _, keep := range keeps {
			flags = withFlag(flags, keep)
		}
		_, refusal = r.checkRelease(flags...)
	}
	require.True(r.T, refusal == "" || slices.ContainsFunc(added, node.readsOtherKeys), refusal)
	return refusal == ""
}

// scale reports whether the application was scaled. Either way it runs afterwards, and has processed further records.
func (r *run) scale(s scaling) bool {
	if s.stopped {
		r.subject.stop()
	}
	plan, accepted := r.negotiate(s.factor)
	if !accepted {
		require.False(r.T, r.mustScale(r.release), "it was refused")
		r.resume("after the refusal")
		return false
	}
	if r.factor == 1 {
		r.checkConsent(plan)
	}
	r.checkPlain(plan.flags)
	if s.killed != scale.None {
		r.tally.add("killed commands", s.killed.String())
	}
	r.checkTasks(plan, s.factor/r.factor)
	r.execute(s, plan)
	return true
}

// checkTasks requires that a part with an obstacle keeps its tasks, and that each other one multiplies them. With the classic
// protocol an obstacle may hold further parts, but not all.
func (r *run) checkTasks(p plan, multiple int) {
	whole := r.wholeParts(r.release)
	assert.NotEqual(r.T, p.before, p.tasks, "no task is divided")
	r.kept = r.kept || len(whole) > 0
	for topic, before := range p.before {
		switch {
		case whole[r.reader(r.release, topic)]:
			assert.Equal(r.T, before, p.tasks[topic], "the tasks of %s, which cannot be divided", topic)
		case r.protocol == "streams" || !r.kept:
			assert.Equal(r.T, before*multiple, p.tasks[topic], "the tasks of %s", topic)
		}
	}
}

// A tally counts the seeds by their outcomes and by the reasons of their refusals.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (t *tally) add(heading, line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[heading+": "+line]++
}

// conclude prints the counts. A shard cannot judge them: there [TestEnoughSeedsMustScale] and the demand on each seed imply the bound.
func (t *tally) conclude(test *testing.T, protocol string) {
	scaled := t.counts["seeds: "+wholly] + t.counts["seeds: "+inPart]
	played := scaled + t.counts["seeds: "+refused] + t.counts["seeds: "+failed]
	fmt.Printf("%sWith the %s protocol, %d of %d seeds scale wholly or in part.\n", t, protocol, scaled, played)
	if protocol == "streams" && *firstSeed == 1 && *seeds == allSeeds && played == allSeeds {
		assert.GreaterOrEqual(test, scaled, minScaled)
	}
}

func (t *tally) String() string {
	var text strings.Builder
	for _, line := range slices.Sorted(maps.Keys(t.counts)) {
		fmt.Fprintf(&text, "%4d  %s\n", t.counts[line], line)
	}
	return text.String()
}
