package scale

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// steady is a setting for applications whose rebalances are counted. A transaction that times out on a busy machine would cause one.
const steady = "producer.transaction.timeout.ms=60000"

// An application reads the inputs of a row through its daemons, exactly once unless its settings say otherwise.
type application struct {
	*row
	id        string
	client    client
	settings  []string            // of the instances that start from now on; the last of a name holds
	flags     []string            // of streams scale
	instances map[int]*instance   // those that should be running, by number
	described testbed.Description // by the newest instance
	output    *output
	judge     *judge
}

func (r *row) application(name string, c client, settings ...string) *application {
	a := &application{row: r, id: name + "." + r.Topic + ".app", client: c, instances: map[int]*instance{}, judge: newJudge()}
	a.output = r.newOutput("results-of-" + a.id)
	a.settings = []string{
		"bootstrap.servers=" + r.Daemons.Bootstrap(), "topic=" + r.Topic, "results=" + a.output.topic, "application.server=127.0.0.1:{n}",
		"processing.guarantee=exactly_once_v2", "commit.interval.ms=1000", "repartition.purge.interval.ms=2000",
		// A busy broker refuses a transaction's first batch, and the producer takes very long to sort out those behind it.
		"producer.max.in.flight.requests.per.connection=1", "producer.batch.size=131072",
	}
	a.described = testbed.NewDescription(r.T)
	a.settings = append(a.settings, a.described.Setting())
	if c == streamsProtocol {
		a.settings = append(a.settings, "group.protocol=streams")
	} else {
		a.settings = append(a.settings, "consumer.session.timeout.ms=10000", "consumer.heartbeat.interval.ms=500", fmt.Sprint("num.standby.replicas=", r.topology.standbys))
		a.flags = []string{"--repartition=accounts=resize"}
	}
	if r.user != "" {
		a.settings = append(a.settings, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
			fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%[1]q;", r.user))
	}
	a.settings = append(a.settings, settings...)
	a.flags = append(a.flags, a.declarations()...)
	return a
}

// declarations returns the flags that say how the stores are keyed.
func (a *application) declarations() (flags []string) {
	for _, store := range a.topology.stores {
		flags = append(flags, "--store="+store)
	}
	return flags
}

// run starts instances, and waits until they work.
func (a *application) run(instances int) *application {
	a.T.Helper()
	for n := range instances {
		a.start(n + 1)
	}
	a.runsWith(partitions)
	return a
}

// stop stops all instances.
func (a *application) stop() {
	for _, i := range a.instances {
		i.stop()
	}
}

func (a *application) requireAlive() {
	a.T.Helper()
	for _, i := range a.instances {
		require.False(a.T, i.failed(), "the instance %s has failed", i)
	}
}

// judgeOutput fails the test if a result so far is wrong or repeated.
func (a *application) judgeOutput() {
	a.T.Helper()
	results := a.output.take()
	reference := a.onPlainKafka(a.load.rounds() + 1) // one may be in flight
	for _, r := range results {
		require.NoError(a.T, a.judge.add(reference, r), a.id)
	}
}

// await is Until for an application that must stay alive and right meanwhile.
func (a *application) await(event string, check func() error) {
	a.T.Helper()
	a.Until(a.id+" "+event, func() error {
		a.judgeOutput()
		a.requireAlive()
		return check()
	})
	a.note("%s %s", a.id, event)
}

func (a *application) completes(rounds int) {
	a.T.Helper()
	a.await(fmt.Sprintf("has the results of %d rounds", rounds), func() error { return a.judge.complete(a.onPlainKafka(rounds)[:rounds]) })
}

// advances waits for all results up to a round that is not yet written.
func (a *application) advances() {
	a.T.Helper()
	a.completes(a.load.rounds() + 2)
}

// runsWith waits until the instances share so many tasks of the first sub-topology, and advance.
func (a *application) runsWith(tasks int) {
	a.T.Helper()
	a.await(fmt.Sprintf("has %d tasks", tasks), func() error { return a.have("tasks", tasks) })
	a.advances()
}

// have checks the number of active tasks or of standbys in the first sub-topology.
func (a *application) have(role string, want int) error {
	var all []string
	for _, i := range a.instances {
		if state := i.AskList("state")[0]; state != "RUNNING" {
			return fmt.Errorf("%s is %s", i, state)
		}
		all = append(all, i.AskList(role)...)
	}
	if strings.Count(" "+strings.Join(all, " "), " 0_") != want {
		return fmt.Errorf("its %s are %v", role, all)
	}
	return nil
}

// catchesUp pauses the load, and checks all results and the interactive queries.
func (a *application) catchesUp() {
	a.T.Helper()
	a.load.pause()
	a.completes(a.load.rounds())
	var want []string
	for _, c := range customers {
		want = append(want, fmt.Sprint(c, "=", a.load.rounds()))
	}
	slices.Sort(want)
	a.await("answers queries", func() error {
		var scanned, found []string
		for _, i := range a.instances {
			if slices.ContainsFunc(i.AskList("tasks"), func(task string) bool { return strings.HasPrefix(task, "0_") }) {
				scanned = append(scanned, i.AskList("counts")...)
				found = append(found, i.AskList(append([]string{"lookup", fmt.Sprint(i.number)}, customers...)...)...)
			}
		}
		slices.Sort(scanned)
		slices.Sort(found)
		if !slices.Equal(want, scanned) || !slices.Equal(want, found) {
			return fmt.Errorf("after %d rounds all() has %v, and get() has %v", a.load.rounds(), scanned, found)
		}
		return nil
	})
}

// ends lets the application catch up and stops it. It then checks the rest of the output, and the changelogs.
func (a *application) ends() {
	a.T.Helper()
	a.catchesUp()
	a.stop()
	a.judgeToEnd()
	for _, changelog := range a.changelogs() {
		a.entries(changelog)
	}
	a.note("%s: all %d results are those of plain Kafka", a.id, len(a.judge.seen))
}

// staysDown requires that there is no result of a round or of later ones, and no wrong one. Since no event shows that, it watches for longer
// than a lease and a session. Instances may wait or fail.
func (a *application) staysDown(round int) {
	a.T.Helper()
	time.Sleep(scale.Lease + 10*time.Second)
	a.judgeToEnd()
	require.Greater(a.T, a.load.rounds(), round, "there is no input")
	for r := range a.judge.seen {
		require.Less(a.T, r.Round, round, "the application runs: %+v", r)
	}
}

func (a *application) judgeToEnd() {
	a.T.Helper()
	end := a.EndOffsets(a.output.topic)[a.output.topic][0].Offset
	a.Until("the output is read", func() error {
		if at := a.output.position(); at < end {
			return fmt.Errorf("at %d of %d", at, end)
		}
		return nil
	})
	a.judgeOutput()
}

func (a *application) changelogs() (topics []string) {
	for _, store := range a.topology.stores {
		name, _, _ := strings.Cut(store, "=")
		topics = append(topics, a.id+"-"+name+"-changelog")
	}
	return topics
}

func (a *application) repartitionTopic() string { return a.id + "-accounts-repartition" }

// readAll returns the committed records of partitions, at least up to their ends.
func (r *row) readAll(ends kadm.ListedOffsets) (records []*kgo.Record) {
	r.T.Helper()
	unread := ends.Offsets()
	unread.DeleteFunc(func(o kadm.Offset) bool { return o.At == 0 })
	reader := r.committedReader(unread.TopicsSet().Topics()...)
	defer reader.Close()
	ctx, cancel := context.WithTimeout(r.T.Context(), *patience)
	defer cancel()
	for len(unread) > 0 {
		fetches := reader.PollFetches(ctx)
		require.NoError(r.T, fetches.Err(), "unread: %v", unread)
		for _, record := range fetches.Records() {
			if record.Offset+1 >= ends[record.Topic][record.Partition].Offset {
				unread.Delete(record.Topic, record.Partition)
			}
			if !record.Attrs.IsControl() {
				records = append(records, record)
			}
		}
	}
	return records
}

// recordKey finds the record's key in the key of any store.
var recordKey = regexp.MustCompile(`(account-of-)?customer-\d+`)

// entries returns the entries of a changelog by key. It requires that a restore would give no task an entry of another one.
func (a *application) entries(changelog string) map[string][]byte {
	a.T.Helper()
	ends := a.EndOffsets(changelog)
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("")
	entries, stale := map[string][]byte{}, map[string]bool{}
	for _, r := range a.readAll(ends) {
		if partitioner.Partition(&kgo.Record{Key: recordKey.Find(r.Key)}, len(ends[changelog])) == int(r.Partition) {
			entries[string(r.Key)] = r.Value
		} else {
			stale[fmt.Sprintf("%q in partition %d", r.Key, r.Partition)] = r.Value != nil
		}
	}
	for entry, alive := range stale {
		require.False(a.T, alive, "%s: %s belongs to another task, and has no tombstone", changelog, entry)
	}
	return entries
}
