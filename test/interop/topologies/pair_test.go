package topologies

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A setup has the settings of an application and of its surroundings.
type setup struct {
	protocol, guarantee, encoding, stores string
	partitions                            int // of each input
	standbys                              int // with the streams protocol
	cached                                bool
	daemon                                string // the binary to begin with, if not the one under test
}

// A workload is an application with its producers and its operator.
type workload interface {
	// topology returns the argument of [application.start].
	topology() any
	// roundRecords returns the input of the present round.
	roundRecords() []*kgo.Record
	// stoppedRecords returns input whose effect on a running application would depend on its pace.
	stoppedRecords() []*kgo.Record
	// answer returns the true flag for a line of a refusal, or "".
	answer(line string) string
	// declaration returns the true flag for the keys of a store.
	declaration(store string) string
}

// A pair is one application twice, with the same inputs: the subject uses a daemon, and the reference plain Kafka.
type pair struct {
	rig
	config   setup
	host     host
	work     workload
	prefix   string // of its topics and groups
	producer *kgo.Client
	epoch    time.Time // of round 0
	round    int       // the next one. A round is a minute of event time
	compared int       // the number of rounds whose results were equal

	subject, reference *application
	described          testbed.Description // of the subject
	asked              bool                // the operator vouches only for the names that a refusal asks about
	factor             int
	ignored            []string // the beginnings of the results that are no longer compared
	tasks              tasks    // that the subject must have
}

func newPair(t *testing.T, h host, name string, s setup, work workload) *pair {
	r := &pair{config: s, host: h, work: work, prefix: name + ".", factor: 1}
	options := testbed.Options{Dir: testbed.LogDir(t), Args: []string{"--group.streams.initial.rebalance.delay.ms=0"}}
	options.Args = append(options.Args, fmt.Sprint("--group.streams.num.standby.replicas=", s.standbys))
	if s.daemon != "" {
		options.Prepare = func(n *lab.Node) { n.Bin = s.daemon }
	}
	r.rig = newRig(testbed.Start(t, options))
	t.Cleanup(r.deleteTopics)
	r.producer = r.Producer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	r.epoch = time.Now().Add(-2 * time.Hour).Truncate(time.Hour)
	r.subject = r.newApplication("subject", r.Daemons.Bootstrap(), s.protocol)
	r.described = testbed.NewDescription(t)
	r.subject.settings["description.file"] = string(r.described)
	r.knowledge = r.describedFlags
	// With the streams protocol, Kafka would refuse the topology of a second release.
	r.reference = r.newApplication("reference", r.Kafka.Bootstrap(), "classic")
	return r
}

// describedFlags gives the description to each command that cannot get it from the application, and vouches for all names.
func (r *pair) describedFlags() (flags []string) {
	if r.config.daemon != "" && r.Daemons.Nodes[0].Bin == r.config.daemon {
		return nil
	}
	if r.config.protocol == "classic" {
		flags = append(flags, r.described.Flag())
	}
	if !r.asked {
		flags = append(flags, r.described.PerKey(r.T), "--assume-removed="+strings.Join(r.topics(r.T.Context(), r.prefix), ","))
	}
	return flags
}

func (r *pair) inputPrefix() string { return r.prefix + "input" }

// partition returns the choice of the Java client's default partitioner, or of librdkafka's.
func (s setup) partition(key []byte, librdkafka bool) int32 {
	if librdkafka {
		return int32(crc32.ChecksumIEEE(key) % uint32(s.partitions))
	}
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: key}, s.partitions))
}

func (r *pair) nextRounds(rounds int) (records []*kgo.Record) {
	for range rounds {
		records = append(records, r.work.roundRecords()...)
		r.round++
	}
	return records
}

// begin gives both applications their first state, and leaves them idle.
func (r *pair) begin() {
	r.restartWithBacklog(7)
	r.compare("before the scaling")
	r.tasks = tasks{}
	for topic, n := range r.reference.status().tasks() {
		r.tasks[strings.Replace(topic, r.reference.id, r.subject.id, 1)] = n
	}
	r.Until("the application has committed", func() error { return errors.Join(r.subject.status().runs(r.tasks), r.subject.drained()) })
}

func (r *pair) restartWithBacklog(rounds int) {
	r.subject.stop()
	r.reference.stop()
	r.Produce(r.producer, slices.Concat(r.work.stoppedRecords(), r.nextRounds(rounds)))
	r.subject.start(r.work.topology())
	r.reference.start(r.work.topology())
}

// A scaling is one step of the operator.
type scaling struct {
	factor  int
	stopped bool        // the application does not run meanwhile
	killed  scale.Phase // at whose beginning the first command is killed, if any
}

func (s scaling) String() string {
	return fmt.Sprintf("(factor=%d stopped=%t killed=%s)", s.factor, s.stopped, s.killed)
}

// execute scales under load, and requires the tasks of the plan and equal results.
func (r *pair) execute(s scaling, p plan) {
	r.underLoad(func() {
		if s.killed != scale.None {
			r.killScaling(s.killed, r.subject.id, s.factor, p.flags...)
		}
		require.Empty(r.T, r.streamsScale(r.subject.id, s.factor, p.flags...), "the dry run has passed")
	})
	r.factor, r.tasks = s.factor, p.tasks
	r.resume(fmt.Sprint("after streams scale --factor ", s.factor))
}

// resume starts the subject if it is stopped, and has it process further records.
func (r *pair) resume(moment string) {
	if !r.subject.started {
		r.subject.start(r.work.topology())
	}
	r.Produce(r.producer, r.nextRounds(2))
	r.compare(moment)
}

// underLoad writes four rounds: slowly while f runs, and then the rest.
func (r *pair) underLoad(f func()) {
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
func (r *pair) compare(moment string) {
	r.T.Helper()
	r.Until("the reference has caught up "+moment, r.reference.drained)
	want := r.due(r.reference)
	require.GreaterOrEqual(r.T, len(want), r.round*inputKeys)
	r.Until("the results are those of plain Kafka "+moment, func() error {
		return errors.Join(r.subject.status().runs(r.tasks), r.due(r.subject).equal(want))
	})
	r.compared = r.round
	r.T.Logf("%s %d equal results %s", time.Now().Format(time.TimeOnly), len(want), moment)
}

// due returns the results without those that an outer join may still hold. Its windows close after three rounds, and it looks for closed
// ones at least every third round. In which depends on the task's other keys and on its last start, also on plain Kafka.
// The examples that emit by stream time stay within that delay.
func (r *pair) due(a *application) results {
	all, recent := a.read(), r.epoch.Add(time.Duration(r.round-6)*time.Minute)
	maps.DeleteFunc(all, func(key string, _ int64) bool {
		return a.delayed[key].After(recent) || slices.ContainsFunc(r.ignored, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	})
	return all
}

// finish requires that no further result follows the equal ones.
func (r *pair) finish() {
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
func (r *pair) deleteTopics() {
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	_, err := r.Admin().DeleteTopics(ctx, append(r.topics(ctx, r.prefix), r.Topic)...)
	require.NoError(r.T, err)
}
