package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	viewFactor   = 4
	viewKeys     = 100
	viewBurst    = 25                    // records
	viewPace     = 10 * time.Millisecond // between two bursts
	viewPatience = 2 * time.Minute
)

// viewLoad writes numbered records to a topic, and reads its view in a group and as a reader that keeps its own offsets.
type viewLoad struct {
	topic, view string
	kafka       *kgo.Client
	clients     []*kgo.Client
	stopWriting func()
	running     sync.WaitGroup

	mu         sync.Mutex
	written    int
	group, own map[int]int // how often each number was read
	rebalances int
	err        error // the first that a client reported
}

// startViewLoad creates the topic with one partition, and its view, and returns once both readers get records.
func startViewLoad(ctx context.Context, kafka, bootstrap, topic string) (_ *viewLoad, err error) {
	l := &viewLoad{topic: topic, view: topic + ".x4", group: map[int]int{}, own: map[int]int{}, stopWriting: func() {}}
	defer func() {
		if err != nil {
			l.close()
			err = fmt.Errorf("the view %s: %w", l.view, err)
		}
	}()
	if l.kafka, err = l.connect(kafka, kgo.UnknownTopicRetries(-1)); err != nil {
		return nil, err
	}
	own, err := l.connect(bootstrap)
	if err != nil {
		return nil, err
	}
	admin, starts := kadm.NewClient(own), kadm.Offsets{}
	if _, err := admin.CreateTopic(ctx, 1, 3, nil, topic); err != nil {
		return nil, fmt.Errorf("create its topic: %w", err)
	}
	if _, err := admin.CreateTopic(ctx, -1, -1, map[string]*string{"view.of": &topic, "view.factor": new(strconv.Itoa(viewFactor))}, l.view); err != nil {
		return nil, fmt.Errorf("create it: %w", err)
	}
	for p := range int32(viewFactor) {
		starts.AddOffset(l.view, p, 0, -1)
	}
	// Not every broker knows the new topic at once.
	for end := time.Now().Add(viewPatience); ; time.Sleep(10 * viewPace) {
		if err = admin.CommitAllOffsets(ctx, topic, starts); err == nil {
			break
		}
		if !kerr.IsRetriable(err) || time.Now().After(end) {
			return nil, fmt.Errorf("commit its first offsets: %w", err)
		}
	}
	// The member would skip the records of a partition in which its group has no offset.
	member, err := l.connect(bootstrap, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(l.view), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		kgo.AutoCommitInterval(100*time.Millisecond), kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
			l.note(func() { l.rebalances++ })
		}))
	if err != nil {
		return nil, err
	}
	own.AddConsumeTopics(l.view)
	l.running.Go(func() { l.read(member, l.group) })
	l.running.Go(func() { l.read(own, l.own) })
	stop, stopped := make(chan struct{}), make(chan struct{})
	l.stopWriting = sync.OnceFunc(func() { close(stop); <-stopped })
	go func() {
		defer close(stopped)
		l.write(ctx, stop)
	}()
	err = l.await(ctx, func() bool { return len(l.group) > 0 && len(l.own) > 0 })
	l.note(func() { l.rebalances = 0 })
	return l, err
}

func (l *viewLoad) connect(addrs string, opts ...kgo.Opt) (*kgo.Client, error) {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(addrs, ",")...), kgo.MetadataMinAge(250*time.Millisecond), kgo.MetadataMaxAge(time.Second))...)
	if err == nil {
		l.clients = append(l.clients, client)
	}
	return client, err
}

func (l *viewLoad) note(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

func (l *viewLoad) write(ctx context.Context, stop <-chan struct{}) {
	for first := 0; ; first += viewBurst {
		select {
		case <-stop:
			return
		case <-time.After(viewPace):
		}
		var burst []*kgo.Record
		for n := first; n < first+viewBurst; n++ {
			burst = append(burst, &kgo.Record{Topic: l.topic, Key: fmt.Append(nil, n%viewKeys), Value: fmt.Append(nil, n)})
		}
		if err := l.kafka.ProduceSync(ctx, burst...).FirstErr(); err != nil {
			l.note(func() { l.err = errors.Join(l.err, err) })
			return
		}
		l.note(func() { l.written += viewBurst })
	}
}

// read leaves errors to the client, which retries them: what counts is which records arrive.
func (l *viewLoad) read(client *kgo.Client, counts map[int]int) {
	for {
		fetches := client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachRecord(func(r *kgo.Record) {
			n, _ := strconv.Atoi(string(r.Value))
			l.note(func() { counts[n]++ })
		})
	}
}

// await waits until done, which is called under the lock, holds.
func (l *viewLoad) await(ctx context.Context, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, viewPatience)
	defer cancel()
	for {
		var ok bool
		var err error
		l.note(func() {
			if ok, err = done(), l.err; err == nil && !ok && ctx.Err() != nil {
				err = fmt.Errorf("of %d records the group has read %d, and the other reader %d: %w", l.written, len(l.group), len(l.own), ctx.Err())
			}
		})
		if ok || err != nil {
			return err
		}
		time.Sleep(viewPace)
	}
}

// grow adds two partitions to the topic, and returns once they have records.
func (l *viewLoad) grow(ctx context.Context) error {
	admin := kadm.NewClient(l.kafka)
	grown, err := admin.CreatePartitions(ctx, 2, l.topic)
	if err := errors.Join(err, grown.Error()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, viewPatience)
	defer cancel()
	for ctx.Err() == nil {
		if ends, _ := admin.ListEndOffsets(ctx, l.topic); ends[l.topic][2].Offset > 0 {
			return nil
		}
		time.Sleep(10 * viewPace)
	}
	return fmt.Errorf("the new partitions of %s get no records: %w", l.topic, ctx.Err())
}

// finish stops writing, and checks that each reader gets every record once. Only growth may make the group rebalance.
func (l *viewLoad) finish(ctx context.Context, grown bool) (records int, err error) {
	l.stopWriting()
	err = l.await(ctx, func() bool { return len(l.group) == l.written && len(l.own) == l.written })
	l.note(func() {
		for n := 0; n < l.written && err == nil; n++ {
			if l.own[n] > 1 || l.group[n] > 1 {
				err = fmt.Errorf("the group has read record %d %d times, and the other reader %d times", n, l.group[n], l.own[n])
			}
		}
		if err == nil && !grown && l.rebalances > 0 {
			err = fmt.Errorf("%d rebalances", l.rebalances)
		}
		records = l.written
	})
	if err != nil {
		return 0, fmt.Errorf("the view %s: %w", l.view, err)
	}
	return records, nil
}

func (l *viewLoad) close() {
	l.stopWriting()
	for _, client := range l.clients {
		client.Close()
	}
	l.running.Wait()
}
