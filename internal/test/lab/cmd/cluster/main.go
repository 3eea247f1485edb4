// Command cluster starts a real Apache Kafka and a cluster of daemons beside it, as local processes, until it is
// interrupted.
//
//	go run ./internal/test/lab/cmd/cluster --brokers 3 --nodes 3
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/coordinatord/coordinatord/internal/test/realkafka"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	brokers := flag.Int("brokers", 3, "how many brokers Kafka has")
	nodes := flag.Int("nodes", 3, "how many daemons: 1, 3 or 5")
	flag.Parse()
	started, err := run(ctx, *brokers, *nodes)
	interrupted := ctx.Err() != nil
	stop()
	if err != nil && (started || !interrupted) { // What was interrupted while it started has nothing to say.
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

// run tells whether everything was started before it ended.
func run(ctx context.Context, brokers, nodes int) (started bool, err error) {
	fmt.Fprintf(os.Stderr, "starting Apache Kafka %s with %d brokers; that may take a minute, and the first time it is fetched\n", realkafka.Version, brokers)
	kafka, err := realkafka.Start(ctx, realkafka.Options{Brokers: brokers})
	if err != nil {
		return false, err
	}
	defer kafka.Close()
	fmt.Fprintf(os.Stderr, "starting %d daemons\n", nodes)
	c, err := lab.Start(ctx, lab.Options{Kafka: kafka.Bootstrap(), FirstBroker: kafka.Brokers()[0].ID, Nodes: nodes})
	if err != nil {
		return false, err
	}
	defer c.Close()
	explain(c, c.Nodes[0].Bin, kafka.Bootstrap())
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
kill one:         kill -9 %[3]d
bring back:       kill -USR1 %[4]d
produce:          kcat -b %[5]s -P -t orders
consume:          kcat -b %[5]s -X auto.offset.reset=earliest -G g1 orders
Kafka itself:     %[6]s
end everything:   Ctrl-C

`, bin, c.Nodes[len(c.Nodes)-1].Raft, c.Nodes[0].Daemon().Pid(), os.Getpid(), c.Bootstrap(), kafka)
}
