package suite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Cluster is three daemons of their own beside a Kafka that others use too.
type Cluster struct {
	cluster *lab.Cluster
	first   int       // where the next list of addresses begins
	dead    *lab.Node // killed by Crash; nil: all run
	only    *lab.Node // the one that clients reach; nil: all

	authority *testca.Authority // of the daemons' certificate; nil: clients come without TLS

	// BeforeRoll is called before Roll stops the first daemon, unless it is nil.
	BeforeRoll func()
	// Change is done to each daemon while Roll has stopped it; nil: nothing is.
	Change func(*lab.Node)
}

// StartCluster starts them with their data directories and logs in dir, which it empties. The flags are added.
func StartCluster(ctx context.Context, bin, dir, kafka string, firstBroker int, flags ...string) (*Cluster, error) {
	return StartClusterWith(ctx, lab.Options{Bin: bin, Dir: dir, Kafka: kafka, FirstBroker: firstBroker, Args: flags})
}

// StartClusterWith is StartCluster with all options.
func StartClusterWith(ctx context.Context, o lab.Options) (*Cluster, error) {
	c, err := lab.Start(ctx, o)
	if err != nil {
		return nil, err
	}
	return &Cluster{cluster: c}, nil
}

// Bootstrap is the list of the daemons that clients reach, each time beginning with another one.
func (c *Cluster) Bootstrap() string {
	if c.only != nil {
		return c.only.Bootstrap
	}
	addrs := c.cluster.Addrs()
	c.first = (c.first + 1) % len(addrs)
	return strings.Join(slices.Concat(addrs[c.first:], addrs[:c.first]), ",")
}

// Kafka is the address of the brokers.
func (c *Cluster) Kafka() string { return c.cluster.Kafka }

// Crash hands leadership to the daemon that the group's members are connected to, kills it, and returns once another daemon leads.
func (c *Cluster) Crash(ctx context.Context, group string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.cluster.Addrs()...))
	if err != nil {
		return err
	}
	defer client.Close()
	at := kadm.NewClient(client).FindGroupCoordinators(ctx, group)[group]
	if at.Err != nil {
		return fmt.Errorf("find the coordinator of %s: %w", group, at.Err)
	}
	if c.dead, err = c.cluster.Advertised(ctx, at.NodeID); err != nil {
		return err
	}
	if err := c.cluster.Transfer(ctx, c.dead); err != nil {
		return err
	}
	c.dead.Kill()
	_, err = c.cluster.Leader(ctx)
	return err
}

// Mend starts the daemon that Crash has killed.
func (c *Cluster) Mend(ctx context.Context) error {
	if c.dead == nil {
		return nil
	}
	dead := c.dead
	c.dead = nil
	return dead.Start(ctx)
}

// StartFollower starts three daemons beside a Kafka of one broker. Clients reach only a follower.
func StartFollower(ctx context.Context, bin, dir string, kafka *realkafka.Cluster, flags ...string) (*Cluster, error) {
	broker := kafka.Brokers()[0].ID
	c, err := StartCluster(ctx, bin, dir, kafka.Bootstrap(), broker, flags...)
	if err != nil {
		return nil, err
	}
	if c.only, err = c.cluster.Follower(ctx, int32(broker)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Roll stops and starts each daemon, one after another.
func (c *Cluster) Roll(ctx context.Context) error {
	if c.BeforeRoll != nil {
		c.BeforeRoll()
	}
	return c.cluster.Roll(ctx, c.Change)
}

// Encrypt has clients come by TLS from now on, and trust an authority.
func (c *Cluster) Encrypt(a *testca.Authority) { c.authority = a }

func (c *Cluster) member() *login {
	if c.authority == nil {
		return nil
	}
	return &login{ca: c.authority.File}
}

func (c *Cluster) options() []kgo.Opt {
	if c.authority == nil {
		return nil
	}
	return []kgo.Opt{kgo.DialTLSConfig(c.authority.Client())}
}

// Close ends them with SIGTERM and says whether all exit 0.
func (c *Cluster) Close() error {
	defer c.cluster.Close()
	return c.cluster.Stop()
}

// Trio is a Kafka of three brokers that is restarted broker by broker.
func Trio(cluster *realkafka.Cluster) Rollable { return trio{beside{cluster: cluster}} }

type trio struct{ beside }

// Roll restarts each broker, and waits until it has caught up before the next one, as operators do.
func (t trio) Roll(ctx context.Context) error {
	for _, b := range t.cluster.Brokers() {
		if err := errors.Join(b.Stop(ctx), b.Start(ctx)); err != nil {
			return err
		}
		if err := t.whole(ctx); err != nil {
			return err
		}
	}
	return nil
}

// whole waits until no partition lacks a replica.
func (t trio) whole(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(t.Kafka(), ",")...), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	return retry(ctx, func(ctx context.Context) error {
		meta, err := kadm.NewClient(client).Metadata(ctx)
		if err != nil {
			return err
		}
		for _, topic := range meta.Topics {
			for _, p := range topic.Partitions {
				if len(p.ISR) < len(p.Replicas) {
					return fmt.Errorf("%s-%d has %d of %d replicas", topic.Topic, p.Partition, len(p.ISR), len(p.Replicas))
				}
			}
		}
		return nil
	})
}
