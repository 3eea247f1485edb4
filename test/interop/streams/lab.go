package streams

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Lab is an Apache Kafka of one broker with daemons beside it.
type Lab struct {
	bin     string
	dir     string // for logs and state
	cluster *realkafka.Cluster
	daemon  *lab.Cluster
	kafka   *kadm.Client // asks Kafka itself
}

// Open starts the lab of the demo, which has no test for a test bed. Its files are in dir.
// The daemon is built from the source if bin is empty. On error nothing is left running.
func Open(ctx context.Context, bin, dir string) (l *Lab, err error) {
	l = &Lab{bin: bin, dir: dir}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.Close())
		}
	}()
	if bin == "" {
		if l.bin, err = lab.Build(ctx, dir); err != nil {
			return l, err
		}
	}
	if l.cluster, err = realkafka.Start(ctx, kafkaOptions); err != nil {
		return l, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(l.cluster.Bootstrap()))
	if err != nil {
		return l, err
	}
	l.kafka = kadm.NewClient(client)
	l.daemon, err = lab.Start(ctx, lab.Options{
		Mode: lab.Single, Dir: filepath.Join(dir, "daemon"), Bin: l.bin, Kafka: l.cluster.Bootstrap(), FirstBroker: 1, Args: []string{initialDelay},
	})
	return l, err
}

// An application starts thread by thread. With Kafka's default for this setting they all come to the first rebalance.
const initialDelay = "--group.initial.rebalance.delay.ms=3000"

var kafkaOptions = realkafka.Options{Properties: map[string]string{
	"group.initial.rebalance.delay.ms":                            "3000",
	"group.streams.min.session.timeout.ms":                        "1000",
	"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
}}

// Close ends what Open started.
func (l *Lab) Close() (err error) {
	if l.daemon != nil {
		err = l.daemon.Stop()
		l.daemon.Close()
	}
	if l.kafka != nil {
		l.kafka.Close()
	}
	if l.cluster != nil {
		err = errors.Join(err, l.cluster.Close())
	}
	return err
}

// CreateTopic creates a topic in Kafka itself, and returns when the broker knows it. Kafka notes when it got each record.
func (l *Lab) CreateTopic(ctx context.Context, name string, partitions int32) error {
	when := "LogAppendTime"
	if _, err := l.kafka.CreateTopic(ctx, partitions, 1, map[string]*string{"message.timestamp.type": &when}, name); err != nil {
		return fmt.Errorf("create the topic %s: %w", name, err)
	}
	return poll(ctx, pollEvery, func() (bool, error) {
		topics, err := l.kafka.ListTopics(ctx, name)
		return topics.Has(name), err
	})
}

// CreateView creates a view as an operator does.
func (l *Lab) CreateView(ctx context.Context, name, topic string, factor int) error {
	args := []string{"views", "create", name, "--of", topic, "--factor", fmt.Sprint(factor)}
	out, err := exec.CommandContext(ctx, l.bin, append(args, "--bootstrap", l.daemon.Bootstrap())...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("create the view %s: %w: %s", name, err, out)
	}
	return nil
}

// records returns how many records were ever written to a topic.
func (l *Lab) records(ctx context.Context, topic string) (n int64, err error) {
	ends, err := l.kafka.ListEndOffsets(ctx, topic)
	if err == nil {
		err = ends.Error()
	}
	ends.Each(func(o kadm.ListedOffset) { n += o.Offset })
	return n, err
}

// read reads a topic from its beginning to its end.
func (l *Lab) read(ctx context.Context, topic string) ([]*kgo.Record, error) {
	total, err := l.records(ctx, topic)
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(l.cluster.Bootstrap()), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	all := make([]*kgo.Record, 0, total)
	for int64(len(all)) < total {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read %s: %w", topic, err)
		}
		all = append(all, fetches.Records()...)
	}
	return all, nil
}

const pollEvery = 250 * time.Millisecond

// poll asks again and again until the answer is yes or an error.
func poll(ctx context.Context, every time.Duration, ask func() (bool, error)) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		done, err := ask()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if done || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
