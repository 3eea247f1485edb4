// Command transform is the exactly-once driver of franz-go and of the worker library. Package exactlyonce describes its contract.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/worker"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

const (
	sessionTimeout     = 6 * time.Second
	transactionTimeout = 10 * time.Second
)

type driver struct {
	brokers                    []string
	input, output, group, name string

	mu    sync.Mutex
	stdin *bufio.Scanner
}

func main() {
	libraries := map[string]func(*driver, context.Context) error{"franz-go": (*driver).plain, "worker": (*driver).ranges}
	a := os.Args
	if len(a) != 7 || libraries[a[1]] == nil {
		log.Fatal("usage: transform franz-go|worker BOOTSTRAP INPUT OUTPUT GROUP MEMBER")
	}
	d := &driver{brokers: strings.Split(a[2], ","), input: a[3], output: a[4], group: a[5], name: a[6], stdin: bufio.NewScanner(os.Stdin)}
	for {
		log.Print("starting over: ", libraries[a[1]](d, context.Background()))
		fmt.Println("failed")
	}
}

func (d *driver) transactionalID() string { return d.group + "/" + d.name }

// OnBrokerRead withholds the response to TxnOffsetCommit, because neither library returns to its caller before EndTxn.
func (d *driver) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key != kmsg.TxnOffsetCommit.Int16() || err != nil {
		return
	}
	d.mu.Lock()
	fmt.Println("staged", d.transactionalID())
	if !d.stdin.Scan() {
		log.Fatal("standard input has ended")
	}
	d.mu.Unlock()
}

func (d *driver) options() []kgo.Opt {
	now := func() string { return time.Now().Format(time.StampMilli) }
	return []kgo.Opt{kgo.WithHooks(d), kgo.MetadataMinAge(500 * time.Millisecond), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, now))}
}

func (d *driver) transform(r *kgo.Record) *kgo.Record {
	if member.Fails(r.Topic, r.Partition, r.Offset, r.Value) {
		log.Fatal("a bad record")
	}
	return &kgo.Record{Topic: d.output, Key: r.Key, Value: append([]byte("#"), r.Value...)}
}

func (d *driver) plain(ctx context.Context) error {
	options := append(d.options(), kgo.SeedBrokers(d.brokers...), kgo.ConsumerGroup(d.group), kgo.ConsumeTopics(d.input),
		kgo.Balancers(kgo.RangeBalancer()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.SessionTimeout(sessionTimeout),
		kgo.HeartbeatInterval(member.Heartbeat), kgo.TransactionalID(d.transactionalID()), kgo.TransactionTimeout(transactionTimeout))
	if d.name == "static" {
		options = append(options, kgo.InstanceID(d.name))
	}
	session, err := kgo.NewGroupTransactSession(options...)
	if err != nil {
		return err
	}
	defer session.Close()
	// Aborts the predecessor's transaction, whose staged offsets would hold up the first poll.
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}
	for {
		fetches := session.PollFetches(ctx)
		fetches.EachError(func(topic string, partition int32, err error) { log.Printf("%s-%d: %v", topic, partition, err) })
		var out []*kgo.Record
		fetches.EachRecord(func(r *kgo.Record) { out = append(out, d.transform(r)) })
		if len(out) == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		written := session.ProduceSync(ctx, out...).FirstErr() == nil
		if _, err := session.End(ctx, kgo.TransactionEndTry(written)); err != nil {
			return err
		}
	}
}

func (d *driver) ranges(ctx context.Context) error {
	// Six workers in the group are more than there are partitions. The first worker's id ends the transactional id.
	workers := worker.Workers(d.name, 3)
	workers[0].ID = d.name
	config := worker.Config{
		Brokers: d.brokers, Group: d.group, Topics: []string{d.input}, Workers: workers, Reset: worker.Earliest(), Options: d.options(),
		SessionTimeout: sessionTimeout, HeartbeatInterval: member.Heartbeat, CommitInterval: 300 * time.Millisecond,
		ExactlyOnce: true, TransactionTimeout: transactionTimeout,
		Handler: func(ctx context.Context, r *kgo.Record) error { return worker.Produce(ctx, d.transform(r)) },
	}
	if d.name == "static" {
		config.InstanceID = d.name
	}
	client, err := worker.New(config)
	if err != nil {
		return err
	}
	return client.Run(ctx)
}
