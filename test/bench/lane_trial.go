package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	// trialLimit bounds each wait of a trial.
	trialLimit = 8 * time.Minute
	// maxUnsent is more records than any backlog has.
	maxUnsent = 200_000
	// indexDigits is the length of the record's index, with which each value begins.
	indexDigits = 9
	// shareHeartbeat is Kafka's default for share groups.
	shareHeartbeat = 5 * time.Second
)

// trial is one group on a new topic of the same name. Its handlers sleep, and the oracle judges their calls.
type trial struct {
	name, addr string
	partitions int
	client     laneClient
	habits     habits                         // of franz-go, Java and librdkafka
	valueBytes int                            // 0: backlogValue
	share      bool                           // a share group, which promises no order; franz-go only
	extraCost  func(key string) time.Duration // may be nil; franz-go only
	costOf     func(key int) time.Duration    // below a second, in place of the member's cost; may be nil; Java and librdkafka only
	place      func(key int) int32            // the partition of a key; nil: by its hash
	invoices   bool                           // its records have the header of invoiceOf
	others     []*trial                       // further groups on its topic, which run and end with it; franz-go only

	history
	verdict *oracle.Verdict // set by run

	topic    string
	life     context.Context // ends with the first error of a member or the producer
	fail     context.CancelCauseFunc
	group    trialGroup
	producer *kgo.Client
}

// run calls load, which adds members and writes records, and waits until all records are handled. It fails if the oracle objects.
func (t *trial) run(ctx context.Context, e *env, load func() error) error {
	err := t.consume(ctx, e, load)
	t.verdict = t.judge()
	if t.addr != e.kafka || len(t.verdict.Lost) > 0 { // on Kafka, share groups keep no order, and handlers may overlap in a rebalance
		err = errors.Join(err, t.verdict.Err())
	}
	if over := t.oversleep(); t.extraCost == nil && over > drainCost/10 {
		e.say("%s: the machine is too busy for this figure: handlers overslept by %v on average", t.name, over.Round(time.Millisecond))
	}
	for _, o := range t.others {
		err = errors.Join(err, o.judge().Err())
	}
	if e.trace != "" {
		err = errors.Join(err, os.WriteFile(filepath.Join(e.trace, t.name+".txt"), []byte(t.timeline()), 0o644))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", t.name, err)
	}
	return nil
}

func (t *trial) consume(ctx context.Context, e *env, load func() error) (err error) {
	t.life, t.fail = context.WithCancelCause(ctx)
	defer t.fail(nil)
	if err := e.topic(ctx, t.name, t.partitions); err != nil {
		return err
	}
	if t.share {
		if err := shareFromStart(ctx, e.kafka, t.name); err != nil {
			return err
		}
	}
	options := []kgo.Opt{
		kgo.SeedBrokers(e.kafka), kgo.DefaultProduceTopic(t.name), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(backlogBatch),
		kgo.MaxBufferedRecords(maxUnsent),
	}
	if t.place != nil {
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	t.producer, err = kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer t.producer.Close()
	for _, g := range t.groups() {
		if t.place != nil && g.addr != e.kafka {
			if err := orderBy(ctx, g.addr, g.name, "key"); err != nil {
				return err
			}
		}
		g.topic = t.name
		g.life, g.fail = t.life, t.fail
		g.group = g.client(g)
		defer func() { err = errors.Join(err, g.group.close()) }()
	}
	if err := load(); err != nil {
		return err
	}
	return t.await("the last record", func() bool { return !t.later(0) })
}

func (t *trial) groups() []*trial { return append([]*trial{t}, t.others...) }

// later reports whether the delay of any group exceeds a limit.
func (t *trial) later(limit time.Duration) bool {
	return slices.ContainsFunc(t.groups(), func(g *trial) bool { return g.delay() > limit })
}

// add starts n members that sleep for cost with each record.
func (t *trial) add(n int, cost time.Duration) error {
	for range n {
		t.members = append(t.members, startedMember{monotonic(), cost})
		if err := t.group.start(len(t.members)-1, cost); err != nil {
			return err
		}
	}
	return nil
}

func keyName(key int) string { return fmt.Sprint("key-", key) }

// write produces n records, straight to Kafka. It does not wait for them, so a slow broker neither thins a feed nor delays added members.
func (t *trial) write(n int, nextKey func() int) {
	now := monotonic()
	for range n {
		key := nextKey()
		value := make([]byte, cmp.Or(t.valueBytes, backlogValue))
		index := t.send(keyName(key), now)
		copy(value, fmt.Sprintf("%0*d", indexDigits, index))
		if t.costOf != nil {
			copy(value[indexDigits:], fmt.Sprintf("%06d", t.costOf(key).Microseconds()))
		}
		for _, o := range t.others {
			o.send(keyName(key), now)
		}
		r := kgo.KeySliceRecord([]byte(keyName(key)), value)
		if t.invoices {
			r.Headers = []kgo.RecordHeader{{Key: invoiceHeader, Value: []byte(invoiceOf(index))}}
		}
		if t.place != nil {
			r.Partition = t.place(key)
		}
		t.producer.Produce(t.life, r, func(_ *kgo.Record, err error) {
			if err != nil {
				t.fail(fmt.Errorf("produce: %w", err))
			}
		})
	}
}

// fill is write that waits until Kafka has the records.
func (t *trial) fill(n int, nextKey func() int) error {
	t.write(n, nextKey)
	return errors.Join(t.producer.Flush(t.life), context.Cause(t.life))
}

// feed writes perSecond records a second, in five batches, for the time span.
func (t *trial) feed(perSecond int, span time.Duration, nextKey func() int) error {
	const tick = 200 * time.Millisecond
	begin, written := monotonic(), 0
	for at := tick; at <= span && t.life.Err() == nil; at += tick {
		due := int(at * time.Duration(perSecond) / time.Second)
		t.write(due-written, nextKey)
		written = due
		lab.Pause(t.life, begin+at-monotonic())
	}
	return context.Cause(t.life)
}

// inTurn returns the keys from first to first+n-1, over and over.
func inTurn(first, n int) func() int {
	i := -1
	return func() int {
		i++
		return first + i%n
	}
}

func (t *trial) await(event string, happened func() bool) error {
	ctx, cancel := context.WithTimeout(t.life, trialLimit)
	defer cancel()
	for !happened() {
		if pause(ctx) != nil {
			return fmt.Errorf("waiting for %s: %w", event, context.Cause(ctx))
		}
	}
	return nil
}

// settle waits until the group has been stable with all its members for two heartbeats.
func (t *trial) settle() error {
	if t.share {
		lab.Pause(t.life, 3*shareHeartbeat) // it has no rebalances
		return context.Cause(t.life)
	}
	admin, err := kgo.NewClient(kgo.SeedBrokers(t.addr), kgo.ClientID("bench-admin"))
	if err != nil {
		return err
	}
	defer admin.Close()
	unstable := time.Now()
	return t.await("a stable group", func() bool {
		lab.Pause(t.life, defaultHeartbeat/10)
		req := kmsg.NewPtrDescribeGroupsRequest()
		req.Groups = []string{t.name}
		resp, err := req.RequestWith(t.life, admin)
		if err != nil || resp.Groups[0].State != "Stable" || len(resp.Groups[0].Members) != len(t.members) {
			unstable = time.Now()
		}
		return time.Since(unstable) >= 2*defaultHeartbeat
	})
}
