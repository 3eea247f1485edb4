package suite

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A Target is what clients are pointed at.
type Target interface {
	// Bootstrap is the bootstrap.servers string.
	Bootstrap() string
	// Kafka is the bootstrap.servers string of the brokers themselves.
	Kafka() string
	// Crash ends the coordinator of a group with SIGKILL, and returns once there is one again: the same, started again, or
	// another one.
	Crash(ctx context.Context, group string) error
	// Mend starts what Crash has left dead, if anything.
	Mend(ctx context.Context) error
	// Close ends what the target started.
	Close() error
}

// encrypted is a target that clients reach by TLS.
type encrypted interface {
	// options are what the suite's own clients need.
	options() []kgo.Opt
	// member is what members need; nil: PLAINTEXT.
	member() *login
}

// reach are the options of a client that goes through a target, and of one that goes to Kafka itself.
func reach(t Target) (through, beside []kgo.Opt) {
	if s, ok := t.(encrypted); ok {
		through = s.options()
	}
	if s, ok := t.(interface{ kafkaOptions() []kgo.Opt }); ok {
		beside = s.kafkaOptions()
	}
	through = append(through, kgo.ClientID("interop-suite")) // With the default, it would be shown the lanes of franz-go's members.
	return append(through, kgo.SeedBrokers(strings.Split(t.Bootstrap(), ",")...)), append(beside, kgo.SeedBrokers(strings.Split(t.Kafka(), ",")...))
}

// lone is a target whose Crash leaves nothing dead.
type lone struct{}

// Mend does nothing.
func (lone) Mend(context.Context) error { return nil }

// Direct is an Apache Kafka of its own: the control.
type Direct struct {
	lone
	cluster *realkafka.Cluster
}

// StartDirect starts one broker. The properties are added.
func StartDirect(ctx context.Context, heap string, properties map[string]string) (*Direct, error) {
	cluster, err := realkafka.Start(ctx, realkafka.Options{Heap: heap, Properties: properties})
	if err != nil {
		return nil, err
	}
	return &Direct{cluster: cluster}, nil
}

// Bootstrap is the address of the broker.
func (d *Direct) Bootstrap() string { return d.cluster.Bootstrap() }

// Kafka is the address of the broker.
func (d *Direct) Kafka() string { return d.cluster.Bootstrap() }

// Crash kills the broker, which is the coordinator, and starts it again.
func (d *Direct) Crash(ctx context.Context, _ string) error {
	b := d.cluster.Brokers()[0]
	b.Kill()
	return b.Start(ctx)
}

// Close ends the broker.
func (d *Direct) Close() error { return d.cluster.Close() }

// Beside is a Kafka that others use too. It does not crash and is not ended.
func Beside(cluster *realkafka.Cluster) Target { return beside{cluster: cluster} }

type beside struct {
	lone
	cluster *realkafka.Cluster
}

func (b beside) Bootstrap() string                   { return b.cluster.Bootstrap() }
func (b beside) Kafka() string                       { return b.cluster.Bootstrap() }
func (b beside) Crash(context.Context, string) error { return errors.New("others use this Kafka") }
func (b beside) Close() error                        { return nil }

// Daemon is a single coordinatord.
type Daemon struct {
	lone
	lab  *lab.Cluster
	node *lab.Node
}

// StartDaemon starts a daemon beside a Kafka, with its data directory and log in dir, which it empties. The flags are added.
func StartDaemon(ctx context.Context, bin, dir string, cluster *realkafka.Cluster, flags ...string) (*Daemon, error) {
	return startDaemon(ctx, bin, dir, cluster.Bootstrap(), cluster.Brokers()[0].ID, flags...)
}

func startDaemon(ctx context.Context, bin, dir, kafka string, firstBroker int, flags ...string) (*Daemon, error) {
	return startOne(ctx, lab.Options{Mode: lab.Single, Bin: bin, Dir: dir, Kafka: kafka, FirstBroker: firstBroker, Args: append([]string{lab.NoInitialDelay}, flags...)})
}

// StartDev is StartDaemon for `coordinatord dev`, as `make run` starts it.
func StartDev(ctx context.Context, bin, dir string, flags ...string) (*Daemon, error) {
	return startOne(ctx, lab.Options{Mode: lab.Dev, Bin: bin, Dir: dir, Args: flags})
}

func startOne(ctx context.Context, o lab.Options) (*Daemon, error) {
	c, err := lab.Start(ctx, o)
	if err != nil {
		return nil, err
	}
	return &Daemon{lab: c, node: c.Nodes[0]}, nil
}

// Bootstrap is the address of the daemon.
func (d *Daemon) Bootstrap() string { return d.node.Bootstrap }

// Kafka is the address of the brokers. The stand-in of dev is reached only through the daemon.
func (d *Daemon) Kafka() string { return cmp.Or(d.lab.Kafka, d.node.Bootstrap) }

// Ask runs a command of the operator against the daemon and decodes the JSON that it prints.
func (d *Daemon) Ask(ctx context.Context, to any, args ...string) error {
	out, err := exec.CommandContext(ctx, d.node.Bin, append(args, "--http", d.node.HTTP, "--output", "json")...).Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	if err == nil {
		err = json.Unmarshal(out, to)
	}
	if err != nil {
		return fmt.Errorf("coordinatord %v: %w", args, err)
	}
	return nil
}

// Crash kills the daemon and starts it again.
func (d *Daemon) Crash(ctx context.Context, _ string) error {
	d.node.Kill()
	fmt.Fprintln(d.node.Log, "---- killed ----")
	return d.node.Start(ctx)
}

// Close ends the daemon with SIGTERM and says whether it exits 0.
func (d *Daemon) Close() error {
	defer d.lab.Close()
	if err := d.node.Daemon().Stop(15 * time.Second); err != nil {
		return fmt.Errorf("the daemon on SIGTERM: %w; see %s.log", err, d.node.Dir)
	}
	return nil
}
