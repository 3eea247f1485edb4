package suite

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Brokers is a daemon beside a Kafka of three brokers, which others use too, one after another. What dies is a broker.
type Brokers struct {
	*Daemon
	*replicas
}

// replicas are the brokers of one topic.
type replicas struct {
	cluster *realkafka.Cluster
	client  *kgo.Client // of Kafka itself
	topic   string
	dead    *realkafka.Broker
}

// StartBrokers starts the daemon with a data directory and a log in dir.
func StartBrokers(ctx context.Context, bin, dir string, kafka *realkafka.Cluster) (*Brokers, error) {
	r, err := newReplicas(kafka, topicOf(dir), kgo.SeedBrokers(strings.Split(kafka.Bootstrap(), ",")...))
	if err != nil {
		return nil, err
	}
	daemon, err := StartDaemon(ctx, bin, dir, kafka)
	if err != nil {
		return nil, errors.Join(err, r.close())
	}
	return &Brokers{daemon, r}, nil
}

// Crash kills the broker that leads the first partition, and returns once another one leads it.
func (b *Brokers) Crash(ctx context.Context, _ string) error { return b.killLeader(ctx) }

// Mend starts the broker that Crash has killed, and returns once it has all that the others have.
func (b *Brokers) Mend(ctx context.Context) error { return b.restart(ctx) }

// Close ends the daemon with SIGTERM and says whether it exits 0.
func (b *Brokers) Close() error { return errors.Join(b.close(), b.Daemon.Close()) }

// newReplicas takes the options of a client of Kafka itself.
func newReplicas(kafka *realkafka.Cluster, topic string, options ...kgo.Opt) (*replicas, error) {
	client, err := kgo.NewClient(append(options, kgo.MetadataMinAge(100*time.Millisecond))...)
	return &replicas{cluster: kafka, client: client, topic: topic}, err
}

func (b *replicas) killLeader(ctx context.Context) error {
	partitions, err := b.partitions(ctx)
	if err != nil {
		return err
	}
	leader := partitions[0].Leader
	b.dead = b.cluster.Broker(int(leader))
	b.dead.Kill()
	return retry(ctx, func(ctx context.Context) error {
		return b.each(ctx, func(p kadm.PartitionDetail) bool { return p.Leader != leader })
	})
}

func (b *replicas) restart(ctx context.Context) error {
	if err := b.dead.Start(ctx); err != nil {
		return err
	}
	b.dead = nil
	return retry(ctx, func(ctx context.Context) error {
		return b.each(ctx, func(p kadm.PartitionDetail) bool { return len(p.ISR) == len(p.Replicas) })
	})
}

// Move gives each partition to another leader, and returns once it leads.
func (b *replicas) Move(ctx context.Context) error {
	partitions, err := b.partitions(ctx)
	if err != nil {
		return err
	}
	admin := kadm.NewClient(b.client)
	order, moved, next := kadm.AlterPartitionAssignmentsReq{}, kadm.TopicsSet{}, map[int32]int32{}
	for _, p := range partitions {
		replicas := []int32{p.Leader}
		for _, r := range p.Replicas {
			if r != p.Leader {
				replicas = append([]int32{r}, replicas...)
			}
		}
		order.Assign(b.topic, p.Partition, replicas)
		moved.Add(b.topic, p.Partition)
		next[p.Partition] = replicas[0]
	}
	answers, err := admin.AlterPartitionAssignments(ctx, order)
	if err == nil {
		err = answers.Error()
	}
	if err != nil {
		return fmt.Errorf("order the replicas of %s: %w", b.topic, err)
	}
	return retry(ctx, func(ctx context.Context) error {
		// What it says of each partition does not matter: some may have moved already.
		if _, err := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, moved); err != nil {
			return err
		}
		return b.each(ctx, func(p kadm.PartitionDetail) bool { return p.Leader == next[p.Partition] })
	})
}

// each is nil when all partitions have a leader, and ok is true of them.
func (b *replicas) each(ctx context.Context, ok func(kadm.PartitionDetail) bool) error {
	partitions, err := b.partitions(ctx)
	for _, p := range partitions {
		if p.Leader < 0 || !ok(p) {
			err = fmt.Errorf("%s-%d is led by %d, with replicas %v of which %v are in sync", b.topic, p.Partition, p.Leader, p.Replicas, p.ISR)
		}
	}
	return err
}

func (b *replicas) partitions(ctx context.Context) ([]kadm.PartitionDetail, error) {
	topics, err := kadm.NewClient(b.client).ListTopics(ctx, b.topic)
	if err == nil {
		err = topics.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("ask for %s: %w", b.topic, err)
	}
	return topics[b.topic].Partitions.Sorted(), nil
}

// close starts a broker that is still dead after a failure, for the next scenario.
func (b *replicas) close() error {
	defer b.client.Close()
	if b.dead == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	return b.restart(ctx)
}
