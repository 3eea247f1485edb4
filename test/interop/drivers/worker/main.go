// Command worker is the interop driver of range members in Go, on the library of this repository. Besides the contract of
// drivers it takes --workers, --handler and --plain; with the last it is a plain consumer with the same handler, which is
// what range members are compared with.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/coordinatord/coordinatord/worker"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// commitEvery is how often a range member commits. A process that is killed repeats what it has handled since.
const commitEvery = 200 * time.Millisecond

var (
	workers = flag.Int("workers", 1, "how many workers, of one record at a time, the process has; their ids are MEMBER-0 and so on")
	handler = flag.Duration("handler", 0, "how long a record is handled")
	plain   = flag.Bool("plain", false, "consume whole partitions with a plain consumer, a record at a time")
	session = flag.Duration("session", 0, "session timeout; default that of the suite")
)

func main() { member.Run(run) }

func run(ctx context.Context, a member.Args) error {
	if *plain {
		return consume(ctx, a)
	}
	client, err := worker.New(worker.Config{
		Brokers: a.Bootstrap, Group: a.Group, Topics: []string{a.Topic}, Workers: worker.Workers(a.Member, *workers),
		InstanceID: a.Instance, Reset: worker.Earliest(),
		SessionTimeout: timeout(a), HeartbeatInterval: member.Heartbeat, RebalanceTimeout: member.Rebalance, CommitInterval: commitEvery,
		Handler: func(ctx context.Context, r *kgo.Record) error {
			info, ok := worker.InfoFrom(ctx)
			if !ok {
				return worker.Permanent(errors.New("the context of a handler says nothing"))
			}
			if member.Fails(r.Topic, r.Partition, r.Offset, r.Value) {
				return errors.New("a bad record")
			}
			handle(r, info.Worker, info.Lease)
			return nil
		},
		Options: []kgo.Opt{kgo.ClientID(a.Member)},
	})
	if err != nil {
		return err
	}
	return client.Run(ctx)
}

// handle handles a record and prints when it begins and when it has ended.
func handle(r *kgo.Record, worker string, lease uint64) {
	member.Started(r.Topic, r.Partition, r.Offset, r.Key, worker, lease)
	rest(*handler)
	member.Ended(r.Topic, r.Partition, r.Offset, r.Key, worker, lease)
}

// rest sleeps in the kernel, which is some 60 µs late. time.Sleep is up to a millisecond late in an idle process.
func rest(d time.Duration) {
	for t := unix.NsecToTimespec(d.Nanoseconds()); ; {
		if err := unix.Nanosleep(&t, &t); !errors.Is(err, unix.EINTR) { // It is told what is left.
			return
		}
	}
}

func timeout(a member.Args) time.Duration {
	if *session > 0 {
		return *session
	}
	return a.Session()
}

// consume is a plain consumer that commits what it has handled. It leaves a partition between two records.
func consume(ctx context.Context, a member.Args) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(a.Bootstrap...), kgo.ClientID(a.Member), kgo.ConsumerGroup(a.Group), kgo.ConsumeTopics(a.Topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.SessionTimeout(timeout(a)), kgo.HeartbeatInterval(member.Heartbeat),
		kgo.RebalanceTimeout(member.Rebalance), kgo.BlockRebalanceOnPoll(), kgo.AutoCommitMarks(), kgo.AutoCommitInterval(commitEvery))
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	for ctx.Err() == nil {
		fetches := client.PollRecords(ctx, member.MaxPoll)
		fetches.EachError(func(topic string, partition int32, err error) {
			if ctx.Err() == nil {
				fmt.Fprintf(os.Stderr, "%s[%d]: %v\n", topic, partition, err)
			}
		})
		for _, r := range fetches.Records() {
			if ctx.Err() != nil {
				break
			}
			handle(r, "", 0)
			client.MarkCommitRecords(r)
		}
		client.AllowRebalance()
	}
	return client.CommitMarkedOffsets(context.WithoutCancel(ctx))
}
