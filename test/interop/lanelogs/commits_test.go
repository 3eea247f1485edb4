package lanelogs

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// Sarama sends leader epoch 0 with each offset of a transaction. The test restarts the shared broker, so it does not run in parallel.
func TestAStaleEpochInATransactionRewindsNothing(t *testing.T) {
	r := startRig(t, testbed.Options{Args: []string{"--lanes-groups=.*"}})
	log := r.write("k", 10, 1)
	require.NoError(t, r.Kafka.Broker(1).Stop(t.Context()))
	r.startBrokers()
	log = append(log, r.write("k", 10, 10)...)
	require.Positive(t, r.FirstPartition(t).LeaderEpoch)

	g := &group{name: r.GroupID("g")}
	r.groups = append(r.groups, g)
	r.joinTransactional(g)
	r.awaitLowWatermark()
	r.joinTransactional(g)
	r.Await("the partition is split", func(c *assert.CollectT) {
		r.write("probe", 4, 1)
		require.True(c, g.hasHadLanes())
	})
	r.expect(r.write("split", spread, 1))
	r.awaitLowWatermark()
	assert.Zero(t, r.expectIn(g, log), "repeats")
}

// A transactionalMember commits each record in a transaction of sarama.
type transactionalMember struct {
	group    *group
	number   int
	mu       sync.Mutex // one transaction at a time
	producer sarama.SyncProducer
}

func (r *rig) joinTransactional(g *group) {
	g.started++
	config := sarama.NewConfig()
	config.ClientID = fmt.Sprint(r.Topic, "-", g.started)
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.Group.Heartbeat.Interval = heartbeat
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Transaction.ID = config.ClientID
	config.Producer.Transaction.Retry.Backoff = testbed.Interval / 20
	config.Producer.Transaction.Retry.Max = int(testbed.Patience / config.Producer.Transaction.Retry.Backoff)
	if g.started == 1 {
		r.CreateTopic(r.Topic+"-output", testbed.Topic{})
	}
	producer, err := sarama.NewSyncProducer(r.Daemons.Addrs(), config)
	require.NoError(r.T, err)
	consumer, err := sarama.NewConsumerGroup(r.Daemons.Addrs(), g.name, config)
	require.NoError(r.T, err)
	m := &transactionalMember{group: g, number: g.started, producer: producer}
	var consuming sync.WaitGroup
	consuming.Go(func() {
		defer producer.Close()
		defer consumer.Close()
		for ctx := r.T.Context(); ctx.Err() == nil; lab.Pause(ctx, testbed.Interval) {
			if err := consumer.Consume(ctx, []string{r.Topic}, m); err != nil {
				r.T.Logf("member %d: %v", m.number, err)
			}
		}
	})
	r.T.Cleanup(consuming.Wait)
}

func (*transactionalMember) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*transactionalMember) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *transactionalMember) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		if err := m.transform(message); err != nil {
			return err
		}
		m.group.add(delivery{record{string(message.Key), message.Offset}, m.number, message.Partition, time.Now().UnixMicro()})
	}
	return nil
}

func (m *transactionalMember) transform(message *sarama.ConsumerMessage) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.producer.BeginTxn(); err != nil {
		return err
	}
	_, _, err := m.producer.SendMessage(&sarama.ProducerMessage{Topic: message.Topic + "-output", Key: sarama.ByteEncoder(message.Key)})
	if err == nil {
		err = m.producer.AddMessageToTxn(message, m.group.name, nil)
	}
	if err == nil {
		err = m.producer.CommitTxn()
	}
	if err != nil {
		return errors.Join(err, m.producer.AbortTxn())
	}
	return nil
}

// A member with librdkafka reads committed records by default, and commits nothing for a lane that has only aborted ones.
func TestAbortedRecordsDoNotPreventAMerge(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	r.split(3, []driver{{client: "confluent-kafka"}})
	g, producer := r.groups[0], r.transactionalProducer()
	require.NoError(t, producer.BeginTransaction())
	r.Produce(producer, recordsOf(0, "k", spread, 1))
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	log := r.write("k", 2, 1000)
	r.expect(log)
	r.awaitLowWatermark()

	r.leave(2)
	r.Await("the partition is whole", func(c *assert.CollectT) {
		log = append(log, r.write("k", 1, 1)...)
		require.True(c, slices.ContainsFunc(g.deliveries(), func(d delivery) bool { return d.number == 0 }))
	})
	assert.Zero(t, r.expectIn(g, log), "repeats")
	r.leave(1)
	r.Await("the empty group has no lag", func(c *assert.CollectT) { require.NoError(c, checkLag(t.Context(), r.Bed, g.name, 0)) })
}

// An empty partition is split without a commit. That must not become the group's offset.
func TestAGroupThatNeverCommitsRestartsAtTheEnd(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{Args: []string{"--lanes-groups=.*"}})
	g := &group{name: r.GroupID("g"), client: "kcat", args: []string{"-X", "enable.auto.offset.store=false", "-X", "auto.offset.reset=latest"}}
	r.groups = append(r.groups, g)
	r.join(g, 2)
	r.awaitStderr(g, `Reached end of topic \S+ \[\d{3}\]`)
	r.expect(r.write("old", spread, 5))
	r.requireLanes()
	r.leave(2)
	r.forget()

	r.join(g, 2)
	r.Await("the group reads again", func(c *assert.CollectT) {
		r.write("new", spread, 1)
		require.NotEmpty(c, g.deliveries())
	})
	for _, d := range g.deliveries() {
		require.Regexp(t, "^new", d.key)
	}
}

// awaitStderr waits until each member has printed a match of a regular expression.
func (r *rig) awaitStderr(g *group, pattern string) {
	r.T.Helper()
	expression := regexp.MustCompile(pattern)
	r.Await("the members print "+pattern, func(c *assert.CollectT) {
		for _, m := range g.members {
			require.Regexp(c, expression, m.Stderr.String())
		}
	})
}

// Some libraries commit the offset of their last processed record, and resume one further. So the daemon must not give them the offset of
// an unprocessed record.
func TestCommitsOfTheLastProcessedOffset(t *testing.T) {
	t.Parallel()
	r := newRow(t, testbed.Options{}, kgo.AdjustFetchOffsetsFn(resumeAfterCommit))
	r.cells = r.cellsWith(func(c *cell) bool { return c.reader != onRanges })
	for _, c := range r.cells {
		c.adjust = func(record *kgo.Record) { record.Offset-- }
	}
	processed := func(_ context.Context, c *cell) error {
		if v := r.judge(c); len(v.Lost) > 0 {
			return v.Err()
		}
		return nil
	}
	r.send(r.Direct, 1, 10)
	r.joinAll()
	r.await("the first records", func() {}, processed)
	r.await("a split", func() { r.send(r.Direct, 1, 1) }, func(_ context.Context, c *cell) error {
		if calls := c.processed(); c.reader == onLanes && calls[len(calls)-1].Partition < firstLane {
			return errors.New("the partition is whole")
		}
		return nil
	})
	r.send(r.Direct, 1, 10)
	r.await("an advance of the quiet keys", func() {}, func(ctx context.Context, c *cell) error { return c.checkCommitted(ctx, r.End-1, r.End) })
	r.change(func() {
		records := recordsOf(0, "k", spread, 2)
		quiet := slices.IndexFunc(records, func(record *kgo.Record) bool { return apart(record, records[0]) })
		r.sendRecords(r.Direct, records[quiet:])
	})
	r.await("the records of all keys", func() {}, processed)
	r.report()
}

// apart reports whether two records share neither a lane nor a virtual partition.
func apart(a, b *kgo.Record) bool {
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("")
	return keyrange.Slot(a.Key, 0)>>31 != keyrange.Slot(b.Key, 0)>>31 && partitioner.Partition(a, viewFactor) != partitioner.Partition(b, viewFactor)
}

func resumeAfterCommit(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	for _, partitions := range offsets {
		for p, offset := range partitions {
			if committed := offset.EpochOffset().Offset; committed >= 0 {
				partitions[p] = kgo.NewOffset().At(committed + 1)
			}
		}
	}
	return offsets, nil
}
