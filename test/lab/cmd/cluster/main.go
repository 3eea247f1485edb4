// Command cluster starts a real Apache Kafka and a cluster of daemons beside it, as local processes, until it is
// interrupted. With --kafka fake it runs the fake Kafka in its own process instead.
//
//	go run ./test/lab/cmd/cluster --brokers 3 --nodes 3
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/coordinatord/coordinatord/test/lab"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	kind := flag.String("kafka", "real", "real or fake")
	brokers := flag.Int("brokers", 3, "how many brokers Kafka has")
	nodes := flag.Int("nodes", 3, "how many daemons: 1, 3 or 5")
	flag.Parse()
	started, err := run(ctx, *kind, *brokers, *nodes)
	interrupted := ctx.Err() != nil
	stop()
	if err != nil && (started || !interrupted) { // What was interrupted while it started has nothing to say.
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

// run tells whether everything was started before it ended.
func run(ctx context.Context, kind string, brokers, nodes int) (started bool, err error) {
	kafka, err := startKafka(ctx, kind, brokers)
	if err != nil {
		return false, err
	}
	defer kafka.stop()
	fmt.Fprintf(os.Stderr, "starting %d daemons\n", nodes)
	c, err := lab.Start(ctx, lab.Options{Kafka: kafka.bootstrap, FirstBroker: kafka.firstBroker, Nodes: nodes})
	if err != nil {
		return false, err
	}
	defer c.Close()
	explain(c, c.Nodes[0].Bin, kafka.bootstrap)
	fmt.Fprintf(os.Stdout, "BOOTSTRAP=%s\n", c.Bootstrap())
	bringBack(ctx, c)
	fmt.Fprintln(os.Stderr, "stopping")
	return true, c.Stop()
}

// bringBack starts the daemons that have ended at each SIGUSR1, until ctx is done.
func bringBack(ctx context.Context, c *lab.Cluster) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGUSR1)
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
		}
		for _, n := range c.Nodes {
			if n.Running() {
				continue
			}
			if err := n.Start(ctx); err != nil {
				fmt.Fprintln(os.Stderr, err)
				continue
			}
			fmt.Fprintf(os.Stderr, "node %d is back: process %d\n", n.ID, n.Daemon().Pid())
		}
	}
}

// explain says how to look at the daemons, and how to kill one and bring it back.
func explain(c *lab.Cluster, bin, kafka string) {
	for _, n := range c.Nodes {
		fmt.Fprintf(os.Stderr, "node %d: process %d, clients %s, http://%s, log %s.log\n", n.ID, n.Daemon().Pid(), n.Bootstrap, n.HTTP, n.Dir)
	}
	fmt.Fprintf(os.Stderr, `
who leads:        %[1]s cluster members --node %[2]s
other commands:   %[1]s status --daemon %[7]s
kill one:         kill -9 %[3]d
bring back:       kill -USR1 %[4]d
produce:          kcat -b %[5]s -P -t orders
consume:          kcat -b %[5]s -X auto.offset.reset=earliest -G g1 orders
Kafka itself:     %[6]s
end everything:   Ctrl-C

`, bin, c.Nodes[len(c.Nodes)-1].Raft, c.Nodes[0].Daemon().Pid(), os.Getpid(), c.Bootstrap(), kafka, c.Nodes[len(c.Nodes)-1].Bootstrap)
}
