package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	loadKeys  = 100
	loadBurst = 25                    // records
	loadPace  = 25 * time.Millisecond // between two bursts
	patience  = 2 * time.Minute

	groupReader = "the group"
)

// A load writes numbered records to a topic during the upgrade. Each of its readers must get each record once, in the order of its key.
type load struct {
	name, topic string
	daemons     string // their bootstrap addresses
	kafka       *kgo.Client
	stopWriting func()
	cleanup     []func()
	running     sync.WaitGroup

	// number returns the number of the written record from which a reader's record stems.
	number func(*kgo.Record) int64
	// afterwards checks and uses a feature on the upgraded daemons, still under load. It may cause rebalances, and may be nil.
	afterwards func(context.Context) error

	// epoch returns a number that changes with each rebalance of the load's group.
	epoch      func(context.Context) (int32, error)
	firstEpoch int32
	grown      bool // keys have moved to new partitions, which costs their order and a rebalance

	mu       sync.Mutex
	written  int
	calls    map[string][]oracle.HandlerCall // by reader; a record's number stands for its offset
	assigned int32                           // how often members were given partitions
	err      error                           // of the producer
}

// start creates the topic, lets setUp add the readers, and returns once they all get records. The caller must call close in any case.
func (l *load) start(ctx context.Context, kafka string, partitions int32, setUp func(*load, context.Context) error) (err error) {
	l.calls = make(map[string][]oracle.HandlerCall)
	l.epoch, l.number = l.assignments, numberInValue
	if l.kafka, err = l.connect(kafka, kgo.UnknownTopicRetries(-1)); err != nil {
		return err
	}
	if _, err := kadm.NewClient(l.kafka).CreateTopic(ctx, partitions, 3, nil, l.topic); err != nil {
		return fmt.Errorf("create its topic: %w", err)
	}
	stop := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() { l.write(ctx, stop) })
	l.stopWriting = sync.OnceFunc(func() {
		close(stop)
		writing.Wait()
	})
	l.cleanup = append(l.cleanup, l.stopWriting)
	if err := setUp(l, ctx); err != nil {
		return err
	}
	return l.awaitReaders(ctx)
}

func (l *load) connect(addrs string, opts ...kgo.Opt) (*kgo.Client, error) {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(addrs, ",")...), kgo.MetadataMinAge(250*time.Millisecond), kgo.MetadataMaxAge(time.Second))...)
	if err == nil {
		l.cleanup = append(l.cleanup, client.Close)
	}
	return client, err
}

// join starts a member of the group that is named after the topic.
func (l *load) join(bootstrap, topic, clientID string, reset kgo.Offset) error {
	member, err := l.connect(bootstrap, kgo.ClientID(clientID), kgo.ConsumerGroup(l.topic), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(reset),
		kgo.AutoCommitInterval(100*time.Millisecond), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, _ map[string][]int32) {
			_ = client.CommitUncommittedOffsets(ctx) // a failure shows as repeats
		}),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { l.locked(func() { l.assigned++ }) }))
	if err == nil {
		l.read(groupReader, clientID, member)
	}
	return err
}

func (l *load) assignments(context.Context) (int32, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.assigned, nil
}

func (l *load) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func keyOf(number int) string { return strconv.Itoa(number % loadKeys) }

func (l *load) write(ctx context.Context, stop <-chan struct{}) {
	for first := 0; ; first += loadBurst {
		select {
		case <-stop:
			return
		case <-time.After(loadPace):
		}
		var burst []*kgo.Record
		for n := first; n < first+loadBurst; n++ {
			burst = append(burst, &kgo.Record{Topic: l.topic, Key: []byte(keyOf(n)), Value: fmt.Append(nil, n)})
		}
		if err := l.kafka.ProduceSync(ctx, burst...).FirstErr(); err != nil {
			l.locked(func() { l.err = err })
			return
		}
		l.locked(func() { l.written += loadBurst })
	}
}

// read polls in the background. It leaves errors to the client, which retries them: only the records count.
func (l *load) read(reader, member string, client *kgo.Client) {
	l.locked(func() { l.calls[reader] = slices.Grow(l.calls[reader], loadBurst) }) // awaitReaders must know a reader without records
	l.running.Go(func() {
		defer client.AllowRebalance()
		for {
			fetches := client.PollFetches(context.Background())
			if fetches.IsClientClosed() {
				return
			}
			fetches.EachRecord(func(r *kgo.Record) { l.process(reader, member, r) })
			client.AllowRebalance()
		}
	})
}

func numberInValue(r *kgo.Record) int64 {
	number, _ := strconv.ParseInt(string(r.Value), 10, 64)
	return number
}

func (l *load) process(reader, member string, r *kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	instant := int64(len(l.calls[reader]))
	l.calls[reader] = append(l.calls[reader], oracle.HandlerCall{
		Member: member, Offset: l.number(r), Key: new(string(r.Key)), Begun: instant, Ended: instant, Done: true,
	})
}

// await calls try until it succeeds. After patience it returns the last error.
func await(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := try()
		if err == nil || ctx.Err() != nil {
			return err
		}
		lab.Pause(ctx, 250*time.Millisecond)
	}
}

// awaitReaders waits until each reader has had as many records as were written when it was called, and at least one.
func (l *load) awaitReaders(ctx context.Context) error {
	var written int
	l.locked(func() { written = max(l.written, 1) })
	return await(ctx, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for reader, calls := range l.calls {
			if len(calls) < written {
				return errors.Join(l.err, fmt.Errorf("%s has read %d of %d records", reader, len(calls), written))
			}
		}
		return l.err
	})
}

// finish runs afterwards, stops writing, and judges the readers.
func (l *load) finish(ctx context.Context) error {
	if err := l.awaitReaders(ctx); err != nil {
		return err
	}
	epoch, err := l.epoch(ctx)
	if err == nil && epoch != l.firstEpoch && !l.grown {
		err = errors.New("the group has rebalanced")
	}
	if l.afterwards != nil {
		if failed := l.afterwards(ctx); failed != nil {
			return errors.Join(err, fmt.Errorf("after the upgrade: %w", failed))
		}
	}
	l.stopWriting()
	if behind := l.awaitReaders(ctx); behind != nil {
		return errors.Join(err, behind)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	keys := make([]*string, l.written)
	for n := range keys {
		keys[n] = new(keyOf(n))
	}
	for reader, calls := range l.calls {
		if len(calls) > l.written { // a record that was counted twice has a number of its own
			err = errors.Join(err, fmt.Errorf("%s has read %d records, of %d", reader, len(calls), l.written))
		}
		evidence := oracle.Evidence{
			Keys: map[int32][]*string{0: keys}, HandlerCalls: calls,
			Explain: func(_, _ *oracle.HandlerCall) oracle.Cause { return oracle.Unexplained },
		}
		verdict := evidence.Judge()
		verdict.Violations = slices.DeleteFunc(verdict.Violations, func(v oracle.Violation) bool { return l.grown && v.Rule == oracle.Gap })
		if wrong := verdict.Err(); wrong != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", reader, wrong))
		}
	}
	return err
}

func (l *load) close() {
	for _, f := range slices.Backward(l.cleanup) {
		f()
	}
	l.running.Wait()
}
