package engines

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	factor    = 8
	keys      = 100 // of a round, which has a record of each
	firstLane = 100
)

// A row is one run of a program on a topic of one partition.
type row struct {
	*testbed.Bed
	t       *testing.T
	program *program
	job     string // the name of the job, and of its group
	input   string // the topic or view that the job reads
	dir     string // for the job's checkpoints and state
	ledger  *numbered.Ledger
	encode  func(key string, number int) string // gives a record's value; nil: the number
	watches []func() error
	judged  bool
}

// onTopic starts a daemon with further arguments.
func (r *row) onTopic(args ...string) {
	r.t.Helper()
	r.dir = r.t.TempDir()
	r.Bed = testbed.Start(r.t, testbed.Options{Args: args})
	r.input = r.Topic
}

// onView is onTopic for a job that reads a view. The flags are those of `views create`.
func (r *row) onView(flags ...string) {
	r.t.Helper()
	r.onTopic()
	r.input = r.createView(flags...)
}

func (r *row) createView(flags ...string) string {
	r.t.Helper()
	view := fmt.Sprintf("%s.x%d", r.Topic, factor)
	r.Command(r.t, append([]string{"views", "create", view, "--of", r.Topic, "--factor", strconv.Itoa(factor)}, flags...)...)
	return view
}

// onLanes is onTopic for a job whose group has lanes. The flags are those of `lanes enable`.
func (r *row) onLanes(group string, flags ...string) {
	r.t.Helper()
	r.onTopic()
	r.Command(r.t, append([]string{"lanes", "enable", group}, flags...)...)
}

// rounds returns the next n records of each of the first keys.
func (r *row) rounds(n, keys int) (records []*kgo.Record) {
	for i := range n * keys {
		key := fmt.Sprint("k", i%keys)
		number := r.ledger.Next(key)
		value := strconv.Itoa(number)
		if r.encode != nil {
			value = r.encode(key, number)
		}
		records = append(records, kgo.KeyStringRecord(key, value))
	}
	return records
}

// write produces rounds to Kafka itself.
func (r *row) write(rounds int) {
	r.t.Helper()
	r.Produce(r.Direct, r.rounds(rounds, keys))
}

// silence produces records of one key, so that all other virtual partitions end far below the log end.
func (r *row) silence() {
	r.t.Helper()
	r.Produce(r.Direct, r.rounds(1000, 1))
}

// begin produces records in a transaction, and returns the function that ends it.
func (r *row) begin(records []*kgo.Record) (end func(kgo.TransactionEndTry)) {
	r.t.Helper()
	producer := r.Producer(kgo.TransactionalID(r.Topic), kgo.TransactionTimeout(5*testbed.Patience))
	require.NoError(r.t, producer.BeginTransaction())
	r.Produce(producer, records)
	return func(how kgo.TransactionEndTry) {
		r.t.Helper()
		require.NoError(r.t, producer.EndTransaction(r.t.Context(), how))
	}
}

// abort produces a record of each key in a transaction that is aborted.
func (r *row) abort() {
	r.t.Helper()
	var records []*kgo.Record
	for i := range keys {
		records = append(records, kgo.KeyStringRecord(fmt.Sprint("k", i), "aborted"))
	}
	r.begin(records)(kgo.TryAbort)
}

// flow produces five rounds a second until the returned function is called, or the row ends.
func (r *row) flow() (stop func()) {
	stopped := make(chan struct{})
	var flowing sync.WaitGroup
	flowing.Go(func() {
		for {
			ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
			err := r.Direct.ProduceSync(ctx, r.rounds(1, keys)...).FirstErr()
			if cancel(); err != nil {
				r.t.Errorf("produce: %v", err)
				return
			}
			select {
			case <-stopped:
				return
			case <-time.After(testbed.Interval):
			}
		}
	})
	stop = sync.OnceFunc(func() { close(stopped); flowing.Wait() })
	r.t.Cleanup(stop)
	return stop
}

// grow raises the topic to so many partitions, and waits until the view and the producer have followed.
func (r *row) grow(partitions int) {
	r.t.Helper()
	grown, err := r.Admin().UpdatePartitions(r.t.Context(), partitions, r.Topic)
	require.NoError(r.t, err)
	require.NoError(r.t, grown.Error())
	r.AwaitPartitions(r.Admin(), r.Topic, partitions)
	r.AwaitPartitions(r.DaemonAdmin(), r.input, partitions*factor)
	r.Direct = r.Producer()
}

// expire deletes all records, and writes rounds while the daemon, which has read the deleted ones, is stopped.
func (r *row) expire(rounds int) {
	r.t.Helper()
	r.DeleteRecords(r.End)
	require.NoError(r.t, r.Daemons.Stop())
	r.write(rounds)
	require.NoError(r.t, r.Daemons.Start(r.t.Context()))
}

// crashDaemon kills the daemon and starts it again.
func (r *row) crashDaemon() {
	r.t.Helper()
	r.Daemons.Kill()
	require.NoError(r.t, r.Daemons.Start(r.t.Context()))
}

// parseDelivery parses "PARTITION KEY NUMBER [COUNT]". Other text gives a delivery that counts as wrong.
func parseDelivery(text string) (d numbered.Delivery) {
	if n, _ := fmt.Sscan(text, &d.Partition, &d.Key, &d.Number, &d.Count); n < 3 {
		return numbered.Delivery{Key: text}
	}
	return d
}

// collect hands the committed records of a topic at Kafka to the ledger, until the row ends.
func (r *row) collect(topic string, parse func(*kgo.Record) numbered.Delivery) {
	client := testbed.NewClient(r.t, r.Kafka.Bootstrap(), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var polling sync.WaitGroup
	polling.Go(func() {
		for ctx := r.t.Context(); ctx.Err() == nil; {
			client.PollFetches(ctx).EachRecord(func(record *kgo.Record) { r.ledger.Add(parse(record)) })
		}
	})
	r.t.Cleanup(polling.Wait)
}

// output creates a topic for a job that produces its deliveries, and collects them.
func (r *row) output() string {
	r.t.Helper()
	topic := r.Topic + "-output"
	r.CreateTopic(topic, testbed.Topic{})
	r.collect(topic, func(record *kgo.Record) numbered.Delivery { return parseDelivery(string(record.Value)) })
	return topic
}

// deadLetters creates a dead-letter topic, and collects its records.
func (r *row) deadLetters() string {
	r.t.Helper()
	topic := r.Topic + "-dlt"
	r.CreateTopic(topic, testbed.Topic{})
	r.collectDeadLetters(topic)
	return topic
}

func (r *row) collectDeadLetters(topic string) {
	r.collect(topic, func(record *kgo.Record) numbered.Delivery {
		d := parseDelivery(fmt.Sprintf("0 %s %s", record.Key, record.Value))
		d.Diverted = true
		return d
	})
}

// watch adds a check whose error ends every wait of the row: a job that has failed will not deliver anything.
func (r *row) watch(check func() error) { r.watches = append(r.watches, check) }

func (r *row) check(event string) {
	r.t.Helper()
	for _, check := range r.watches {
		require.NoError(r.t, check(), "before %s", event)
	}
}

// await is Bed.Await with the row's watches.
func (r *row) await(event string, holds func() bool) {
	r.t.Helper()
	for deadline := time.After(testbed.Patience); !holds(); {
		r.check(event)
		select {
		case <-deadline:
			require.FailNow(r.t, "timed out waiting until "+event, "%+v", r.ledger.Tally())
		case <-time.After(testbed.Interval):
		}
	}
}

func (r *row) awaitAll() {
	r.t.Helper()
	r.await("all records are delivered", func() bool { return r.ledger.Tally().Lost == 0 })
}

// awaitDelivery waits for a further delivery that has a property.
func (r *row) awaitDelivery(event string, has func(numbered.Delivery) bool) {
	r.t.Helper()
	n := r.ledger.Len()
	r.await(event, func() bool { return slices.ContainsFunc(r.ledger.Since(n), has) })
}

// awaitProgress waits for some rounds of further deliveries.
func (r *row) awaitProgress() {
	r.t.Helper()
	n := r.ledger.Len()
	r.await("the job makes progress", func() bool { return r.ledger.Len() >= n+5*keys })
}

// awaitLanes waits until records come by at least n lanes.
func (r *row) awaitLanes(n int) {
	r.t.Helper()
	lanes := map[int32]bool{}
	r.awaitDelivery(fmt.Sprint(n, " lanes are read"), func(d numbered.Delivery) bool {
		if d.Partition >= firstLane {
			lanes[d.Partition] = true
		}
		return len(lanes) >= n
	})
}

// awaitMerge waits until the records come by the whole partition again.
func (r *row) awaitMerge() {
	r.t.Helper()
	r.awaitDelivery("the lanes are merged", func(d numbered.Delivery) bool { return d.Partition == 0 && !d.Diverted })
}

func (r *row) awaitNoLag(group string) {
	r.t.Helper()
	r.awaitEnd(group, r.input)
}

// awaitEnd waits until tools see a group's offsets at the end of a topic or a view.
func (r *row) awaitEnd(group, topic string) {
	r.t.Helper()
	admin := r.DaemonAdmin()
	logs := admin
	if topic != r.input { // Lanes would wait for this client as for a producer, once it has the metadata of a retry topic.
		logs = r.Admin()
	}
	r.Await("the lag is 0", func(c *assert.CollectT) {
		committed, err := admin.FetchOffsets(r.t.Context(), group)
		require.NoError(c, err)
		ends, err := logs.ListEndOffsets(r.t.Context(), topic)
		require.NoError(c, err)
		require.NotEmpty(c, ends[topic])
		for p, end := range ends[topic] {
			require.Contains(c, committed[topic], p)
			require.Equal(c, end.Offset, committed[topic][p].At, "partition %d", p)
		}
	})
}

type guarantee bool

const (
	exactlyOnce guarantee = true
	atLeastOnce guarantee = false
)

// judge checks the deliveries, which must have come by at least so many partitions.
func (r *row) judge(g guarantee, partitions int) {
	r.t.Helper()
	r.check("the row is judged")
	t := r.ledger.Tally()
	r.judged = true
	assert.Positive(r.t, t.Records)
	assert.Zero(r.t, t.Lost, "lost")
	assert.Zero(r.t, t.OutOfOrder, "out of order")
	assert.Zero(r.t, t.Wrong, "wrong")
	assert.GreaterOrEqual(r.t, t.Partitions, partitions, "partitions")
	if g == exactlyOnce {
		assert.Zero(r.t, t.Repeated, "repeated")
	}
}
