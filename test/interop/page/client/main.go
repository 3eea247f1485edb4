// Command client is each of the Kafka clients that the browser tests look at. It ends with its standard input, and after an hour at the latest.
//
//	client BOOTSTRAP topic NAME PARTITIONS             creates a topic, or grows it
//	client BOOTSTRAP delete TOPIC                      deletes a topic
//	client BOOTSTRAP commit TOPIC OFFSET GROUP...      commits for each group, with the group's name as metadata
//	client BOOTSTRAP groups TOPIC PREFIX COUNT         commits offset 0 for the groups PREFIX00000, PREFIX00001, ...
//	client BOOTSTRAP produce TOPIC                     produces 100 records a second
//	client BOOTSTRAP fill TOPIC COUNT HOT              produces COUNT records, the first HOT of them with one key
//	client BOOTSTRAP consume TOPIC GROUP NAME          is a plain consumer
//	client BOOTSTRAP hang TOPIC GROUP NAME BAD-KEY     is a plain consumer that hangs at one key
//	client BOOTSTRAP match REGEX GROUP                 subscribes by regex, with the consumer protocol
//	client BOOTSTRAP stream TOPIC GROUP NAME           is a stream thread whose warm-ups never finish
//	client BOOTSTRAP work TOPIC GROUP NAME FAILING-KEY is a range member with three workers
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/worker"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

func main() {
	if len(os.Args) < 4 {
		log.Fatal("usage: client BOOTSTRAP ROLE TOPIC ...")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	if err := run(ctx, strings.Split(os.Args[1], ","), os.Args[2], os.Args[3], os.Args[4:]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, brokers []string, role, topic string, args []string) error {
	switch {
	case role == "work" && len(args) == 3:
		return work(ctx, brokers, topic, args[0], args[1], args[2])
	case role == "stream" && len(args) == 2:
		return stream(ctx, brokers, topic, args[0], args[1])
	case role == "match" && len(args) == 1:
		return consume(ctx, kgo.SeedBrokers(brokers...), kgo.ConsumeRegex(), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(args[0]), kgo.ServerSideBalancer())
	case role == "consume" && len(args) == 2:
		return consume(ctx, kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(args[0]), kgo.ClientID(args[1]))
	case role == "hang" && len(args) == 3:
		return hang(ctx, args[2], kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(args[0]), kgo.ClientID(args[1]))
	}
	// Under this name the daemon cannot tell a producer from a consumer with the same client id.
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.SoftwareNameAndVersion("kafka-python", "1"))
	if err != nil {
		return err
	}
	defer client.Close()
	switch {
	case role == "topic" && len(args) == 1:
		return createOrGrow(ctx, kadm.NewClient(client), topic, args[0])
	case role == "delete":
		_, err := kadm.NewClient(client).DeleteTopic(ctx, topic)
		return err
	case role == "commit" && len(args) > 1:
		return commit(ctx, kadm.NewClient(client), topic, args[0], args[1:])
	case role == "groups" && len(args) == 2:
		return createGroups(brokers, topic, args[0], args[1])
	case role == "fill" && len(args) == 2:
		return fill(ctx, client, topic, args[0], args[1])
	case role == "produce":
		produce(ctx, client, topic)
		return nil
	}
	return fmt.Errorf("there is no role %s with the arguments %q", role, args)
}

func createOrGrow(ctx context.Context, admin *kadm.Client, topic, partitions string) error {
	n, err := strconv.ParseInt(partitions, 10, 32)
	if err != nil {
		return err
	}
	if _, err := admin.CreateTopic(ctx, int32(n), -1, nil, topic); !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	grown, err := admin.UpdatePartitions(ctx, int(n), topic)
	return errors.Join(err, grown.Error())
}

func commit(ctx context.Context, admin *kadm.Client, topic, offset string, groups []string) error {
	at, err := strconv.ParseInt(offset, 10, 64)
	if err != nil {
		return err
	}
	results, slots := make(chan error), make(chan struct{}, 64)
	for _, group := range groups {
		go func() {
			slots <- struct{}{}
			results <- commitRetrying(ctx, admin, group, kadm.Offsets{topic: {0: {Topic: topic, At: at, LeaderEpoch: -1, Metadata: group}}})
			<-slots
		}()
	}
	for range groups {
		err = errors.Join(err, <-results)
	}
	return err
}

// createGroups uses many connections, because a group's first commit waits for a lookup at Kafka, and only concurrent lookups share a request.
func createGroups(brokers []string, topic, prefix, count string) error {
	n, err := strconv.Atoi(count)
	if err != nil {
		return err
	}
	const connections = 200
	var all errgroup.Group
	for first := range connections {
		all.Go(func() (err error) {
			const tries = 5 // the daemon may close a connection, and a Kafka client then opens another
			next := first
			for range tries {
				if next, err = createOnOneConnection(brokers[0], topic, prefix, next, n, connections); !errors.Is(err, io.EOF) {
					break
				}
				log.Printf("the connection was closed at group %d", next)
			}
			return err
		})
	}
	return all.Wait()
}

// createOnOneConnection creates the groups from, from+step, ... below end, and returns the number at which it has stopped.
func createOnOneConnection(broker, topic, prefix string, from, end, step int) (int, error) {
	conn, err := load.Dial(broker)
	if err != nil {
		return from, err
	}
	defer conn.Close()
	conn.Retry, conn.Patience = true, 2*time.Minute // a busy machine may cause an election meanwhile
	for i := from; i < end; i += step {
		if err := commitOn(conn, load.CommitRequest(fmt.Sprintf("%s%05d", prefix, i), topic, 1, 0)); err != nil {
			return i, err
		}
	}
	return end, nil
}

func commitOn(conn *load.Conn, req kmsg.Request) error {
	resp, err := conn.Request(req)
	if err != nil {
		return err
	}
	return load.CheckCommit(resp)
}

// commitRetrying outlasts the time until every broker knows a new topic.
func commitRetrying(ctx context.Context, admin *kadm.Client, group string, offsets kadm.Offsets) error {
	for backoff := time.Tick(200 * time.Millisecond); ; <-backoff {
		if err := admin.CommitAllOffsets(ctx, group, offsets); !kerr.IsRetriable(err) {
			return err
		}
	}
}

func produce(ctx context.Context, client *kgo.Client, topic string) {
	const keys, batch = 500, 25
	tick := time.Tick(250 * time.Millisecond)
	for i := 0; ctx.Err() == nil; i++ {
		client.Produce(ctx, &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "customer-%d", i%keys)}, nil)
		if i%batch == 0 {
			<-tick
		}
	}
}

func fill(ctx context.Context, client *kgo.Client, topic, count, hot string) error {
	n, countErr := strconv.Atoi(count)
	nHot, hotErr := strconv.Atoi(hot)
	if err := errors.Join(countErr, hotErr); err != nil {
		return err
	}
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "customer-%d", max(i, nHot-1))}
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

func consume(ctx context.Context, opts ...kgo.Opt) error {
	client, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx)
	}
	return nil
}

func hang(ctx context.Context, badKey string, opts ...kgo.Opt) error {
	client, err := kgo.NewClient(append(opts, kgo.AutoCommitMarks(), kgo.AutoCommitInterval(time.Second))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if string(r.Key) == badKey {
				<-ctx.Done()
			}
			if ctx.Err() == nil {
				client.MarkCommitRecords(r)
			}
		})
	}
	return nil
}

func work(ctx context.Context, brokers []string, topic, group, name, failingKey string) error {
	client, err := worker.New(worker.Config{
		Brokers: brokers, Group: group, Topics: []string{topic}, Workers: worker.Workers(name, 3), Concurrency: 4,
		// A killed member is shown as silent for half of its session, which has to span several refreshes of the page.
		SessionTimeout: 12 * time.Second, HeartbeatInterval: 500 * time.Millisecond,
		Options: []kgo.Opt{kgo.ClientID(name)},
		Handler: func(_ context.Context, r *kgo.Record) error {
			if string(r.Key) == failingKey {
				return errors.New("this key always fails")
			}
			return nil
		},
	})
	if err != nil {
		return err
	}
	return client.Run(ctx)
}
