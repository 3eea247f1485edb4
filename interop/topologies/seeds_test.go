package topologies

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

var (
	firstSeed = flag.Uint("seed", 1, "the first seed")
	seeds     = flag.Uint("seeds", 40, "the number of seeds")
)

// Each generated application is scaled, and gets a backlog and a second release. After each step its results equal those of the same
// application on plain Kafka. Only one with an obstacle may be refused, and must be.
func TestSeeds(t *testing.T) {
	require.Positive(t, *seeds)
	host, counts := startHost(t), &tally{counts: map[string]int{}}
	t.Cleanup(func() { fmt.Print(counts) })
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := &run{scenario: generate(int(seed)), prefix: fmt.Sprintf("seed%d.", seed), tally: counts}
			t.Log(r.scenario)
			outcome := "failed"
			defer func() { counts.add("seeds", outcome) }()
			r.setUp(t, host)
			if played := r.play(); !t.Failed() {
				outcome = played
			}
		})
	}
}

// A run plays a scenario.
type run struct {
	rig
	*scenario
	tally    *tally
	prefix   string // of its topics and groups
	producer *kgo.Client
	epoch    time.Time // of round 0

	subject, reference *application
	release            []node
	round              int // the next one
	tasks              int // of the subject, for each input
}

func (r *run) setUp(t *testing.T, host string) {
	r.Bed = testbed.Start(t, testbed.Options{Dir: testbed.LogDir(t), Args: []string{"--group.streams.initial.rebalance.delay.ms=0"}})
	t.Cleanup(r.deleteTopics)
	r.producer = r.Producer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	r.epoch = time.Now().Add(-2 * time.Hour).Truncate(time.Hour)
	r.tasks = r.partitions
	r.subject = r.newApplication(host, "subject", r.Daemons.Bootstrap(), r.protocol)
	// With the streams protocol, Kafka would refuse the topology of the second release.
	r.reference = r.newApplication(host, "reference", r.Kafka.Bootstrap(), "classic")
}

func (r *run) play() (outcome string) {
	r.release = r.releases[0]
	r.createInputs(r.release)
	r.restartWithBacklog(7)
	r.compare("before the scaling")
	r.until("the application has committed", r.subject.drained)

	if !r.running {
		r.subject.stop()
	}
	if !r.scale(r.factor, "first release") {
		require.NotEmpty(r.T, r.obstacle, "it was refused")
		r.finish()
		return "refused untouched"
	}

	r.subject.settings["num.stream.threads"] = r.threads
	if r.wiped {
		r.subject.replaceDisk()
	}
	r.restartWithBacklog(31)
	r.compare("after the backlog")
	require.Empty(r.T, r.obstacle, "it was scaled")

	r.release = r.releases[1]
	if slices.ContainsFunc(r.release, func(n node) bool { return n.is("globalTable") }) {
		// Kafka Streams 4.4 does not start if a global table has got the number of a sub-topology with directories on the disk.
		r.subject.replaceDisk()
		r.reference.replaceDisk()
	}
	if r.partitions == 1 && slices.ContainsFunc(r.release, node.hasWindowsBehindRepartition) { // their grace period covers the backlog
		require.Empty(r.T, r.streamsScale(r.subject.id, r.factor, "--accept-late-records"))
	}
	r.createInputs(r.nodes[len(r.releases[0]):])
	r.restartWithBacklog(7)
	r.compare("in the second release")
	if r.doubled {
		r.subject.stop()
		if r.scale(2*r.factor, "second release") {
			r.tally.add("second release", "scaled again")
		}
	}
	r.finish()
	return fmt.Sprintf("scaled with equal results (%s, %s)", r.protocol, r.guarantee)
}

func (r *run) restartWithBacklog(rounds int) {
	r.subject.stop()
	r.reference.stop()
	r.updateTables()
	r.Produce(r.producer, r.nextRounds(rounds))
	r.subject.start(r.release)
	r.reference.start(r.release)
}

// scale reports whether the application was scaled. Either way it runs afterwards, and has processed further records.
func (r *run) scale(factor int, occasion string) bool {
	flags, accepted := r.negotiate(factor, occasion)
	if accepted {
		if r.tasks == r.partitions {
			r.checkConsent(flags)
		}
		r.underLoad(func() { require.Empty(r.T, r.streamsScale(r.subject.id, factor, flags...), "the dry run has passed") })
		r.tasks = r.partitions * factor
	}
	if !r.subject.started {
		r.subject.start(r.release)
	}
	r.Produce(r.producer, r.nextRounds(2))
	r.compare(fmt.Sprint("after streams scale --factor ", factor))
	return accepted
}

// underLoad writes four rounds: slowly while f runs, and then the rest.
func (r *run) underLoad(f func()) {
	records := r.nextRounds(4)
	slow, hurry := context.WithCancel(r.T.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer hurry()
	writer.Go(func() {
		for batch := range slices.Chunk(records, len(records)/24) {
			if err := r.producer.ProduceSync(r.T.Context(), batch...).FirstErr(); err != nil {
				r.T.Error(err)
				return
			}
			select {
			case <-slow.Done():
			case <-time.After(testbed.Interval):
			}
		}
	})
	f()
}

// compare waits until the subject has all its tasks, and the final results of the reference.
func (r *run) compare(moment string) {
	r.T.Helper()
	r.until("the reference has caught up "+moment, r.reference.drained)
	want := r.due(r.reference)
	require.GreaterOrEqual(r.T, len(want), r.round*inputKeys)
	var inputs []string
	for _, n := range r.release {
		if n.isSource() && !n.is("globalTable") {
			inputs = append(inputs, r.input(n))
		}
	}
	r.until("the results are those of plain Kafka "+moment, func() error {
		return errors.Join(r.subject.status().runs(r.tasks, inputs...), r.due(r.subject).equal(want))
	})
	r.T.Logf("%s %d equal results %s", time.Now().Format(time.TimeOnly), len(want), moment)
}

// due returns the results without those that an outer join may still hold. Its windows close after three rounds, and it looks for closed
// ones at least every third round. In which depends on the task's other keys and on its last start, also on plain Kafka.
func (r *run) due(a *application) results {
	all, recent := a.read(), r.epoch.Add(time.Duration(r.round-6)*time.Minute)
	maps.DeleteFunc(all, func(key string, _ int64) bool { return a.delayed[key].After(recent) })
	return all
}

// finish requires that no further result follows the equal ones.
func (r *run) finish() {
	r.subject.stop()
	r.reference.stop()
	require.NoError(r.T, r.due(r.subject).equal(r.due(r.reference)), "after the stop")
}

// topics returns the names of Kafka's topics with one of the prefixes.
func (r rig) topics(ctx context.Context, prefixes ...string) []string {
	topics, err := r.Admin().ListTopics(ctx)
	require.NoError(r.T, err)
	return slices.DeleteFunc(topics.Names(), func(name string) bool {
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	})
}

// deleteTopics keeps the broker small for later seeds.
func (r *run) deleteTopics() {
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	_, err := r.Admin().DeleteTopics(ctx, append(r.topics(ctx, r.prefix), r.Topic)...)
	require.NoError(r.T, err)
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

func (t *tally) String() string {
	var text strings.Builder
	for _, line := range slices.Sorted(maps.Keys(t.counts)) {
		fmt.Fprintf(&text, "%4d  %s\n", t.counts[line], line)
	}
	return text.String()
}
