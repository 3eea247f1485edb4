package differential

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
)

// buildDaemon builds the daemon with build tags, separated by commas, into a temporary directory.
func buildDaemon(ctx context.Context, tags string) (binary string, remove func() error, err error) {
	dir, err := os.MkdirTemp("", "differential-")
	if err != nil {
		return "", nil, err
	}
	remove = func() error { return os.RemoveAll(dir) }
	var list []string
	if tags != "" {
		list = strings.Split(tags, ",")
	}
	if binary, err = lab.Build(ctx, dir, list...); err != nil {
		return "", nil, errors.Join(err, remove())
	}
	return binary, remove, nil
}

// onlyBroker is the id of the one broker of every profile.
const onlyBroker = 1

// daemons are one daemon, or a cluster of three, in front of one broker. In a cluster clients are sent to a follower, which relays
// every group request to the leader.
type daemons struct {
	target  *Target
	cluster *lab.Cluster
}

// startDaemons starts daemons with a profile's settings and waits until they answer for groups.
func startDaemons(ctx context.Context, mode lab.Mode, binary string, p Profile, kafka *Target, logPrefix string) (*daemons, error) {
	o := lab.Options{Mode: mode, Bin: binary, Kafka: kafka.Broker, FirstBroker: onlyBroker, Args: p.flags()}
	if mode == lab.Replicated {
		o.Args = append(o.Args, "--raft-heartbeat-timeout=2s") // a busy machine must not cause an election
	}
	if logPrefix != "" {
		o.LogFile = fmt.Sprintf("%s.%s.log", logPrefix, p)
	}
	cluster, err := lab.Start(ctx, o)
	if err != nil {
		return nil, err
	}
	d := &daemons{cluster: cluster}
	d.target = &Target{Name: "coordinatord", Daemon: true, Broker: kafka.Broker, Topics: kafka.Topics, ClusterID: kafka.ClusterID}
	d.target.Unanswered = (&sampler{read: d.unanswered}).since
	d.target.earlyProducer = kafka.earlyProducer
	if _, err := topicIDs(kafka.Broker, map[string]int32{offsetsTopic: offsetsPartitions}); err != nil {
		return nil, errors.Join(fmt.Errorf("the daemon has to make Kafka create %s: %w", offsetsTopic, err), d.Close())
	}
	if err := d.connect(ctx); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// connect points the target at the only daemon, or at a follower.
func (d *daemons) connect(ctx context.Context) (err error) {
	n := d.cluster.Nodes[0]
	if len(d.cluster.Nodes) > 1 {
		if n, err = d.cluster.Follower(ctx, onlyBroker); err != nil {
			return err
		}
	}
	d.target.Bootstrap = n.Daemon().Bootstrap
	if err := d.target.findCoordinator(); err != nil {
		return fmt.Errorf("through node %d: %w", n.ID, err)
	}
	return nil
}

// unanswered counts the topic lookups that the broker did not answer in time; -1 if a daemon cannot be asked.
func (d *daemons) unanswered() (sum int64) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for _, n := range d.cluster.Nodes {
		for _, name := range []string{"coordinatord_topic_questions_failed_total", "coordinatord_adoptions_postponed_total"} {
			v, err := n.Metric(ctx, name)
			if err != nil {
				return -1
			}
			sum += int64(v)
		}
	}
	return sum
}

// restart stops the daemons with SIGTERM, calls meanwhile, and starts them on the same data and ports.
func (d *daemons) restart(ctx context.Context, meanwhile func(context.Context) error) error {
	for _, n := range d.cluster.Nodes {
		if !n.Running() {
			return fmt.Errorf("node %d has ended by itself:\n%s", n.ID, n.Log.Tail(10))
		}
	}
	if err := errors.Join(d.cluster.Stop(), meanwhile(ctx), d.cluster.Start(ctx)); err != nil {
		return err
	}
	return d.connect(ctx)
}

// Close ends the daemons and removes their data.
func (d *daemons) Close() error {
	defer d.cluster.Close()
	return d.cluster.Stop()
}
