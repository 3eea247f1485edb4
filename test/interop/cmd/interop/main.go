// Command interop runs clients in several languages through the same scenario
// directly on Apache Kafka and through the daemon, and prints where they
// differ. It exits 1 when they do, 2 when it could not be run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"

	"github.com/coordinatord/coordinatord/test/interop/shard"
	"github.com/coordinatord/coordinatord/test/interop/suite"
)

// options are the flags.
type options struct {
	quick    bool
	direct   bool
	control  bool
	on       string
	clients  string
	kinds    string
	tools    bool
	parallel int
	brokers  int
	binary   string
	logs     string
	shard    shard.Shard
}

func main() {
	var o options
	flag.BoolVar(&o.quick, "quick", os.Getenv("INTEROP") == "quick", "one broker, one scenario for each client and a view for each family, a control only where it fails; default with INTEROP=quick")
	flag.BoolVar(&o.direct, "direct", false, "only the control: directly on Kafka, without a daemon")
	flag.BoolVar(&o.control, "control", true, "run the control too (not with --quick, unless it is given)")
	flag.StringVar(&o.on, "on", "daemon,cluster", "what the clients go through: one daemon, a cluster of three, or both; with --quick few go through a cluster")
	flag.StringVar(&o.clients, "clients", ".", "a regular expression of the clients to run; consumer: those with the consumer protocol")
	flag.StringVar(&o.kinds, "scenarios", "", "the scenarios to run, of dynamic,static,range,mixed,with-classic,with-range,example,view-1x8,view-3x4,view-moves,pattern,secure,lanes-1,lanes-3,lanes-secure,lanes-joined,lanes-mirror,lanes-export; lanes: the usual rows of those six; default all, with --quick all but static")
	flag.BoolVar(&o.tools, "tools", true, "compare Kafka's command line tools too")
	flag.IntVar(&o.parallel, "parallel", 3, "how many scenarios run at once; more than two cores can start in time make members late")
	flag.IntVar(&o.brokers, "brokers", 0, "how many brokers are behind the daemons; default 3, with --quick 1")
	flag.StringVar(&o.binary, "binary", "", "the daemon to run; built from the source by default")
	flag.StringVar(&o.logs, "logs", "", "where logs go; default a temporary directory, kept when something fails")
	flag.Var(&o.shard, "shard", "a share of the rows, such as 2/8; the first also compares the tools")
	flag.Parse()
	if o.quick {
		given := false
		flag.Visit(func(f *flag.Flag) { given = given || f.Name == "control" })
		o.control = o.control && given
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	bad, err := run(ctx, o)
	stop()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "interop:", err)
		os.Exit(2)
	case bad > 0:
		fmt.Fprintf(os.Stdout, "%d differences that test/interop/differential/divergences.md does not explain\n", bad)
		os.Exit(1)
	}
	fmt.Fprintln(os.Stdout, "no unexplained difference")
}

func run(ctx context.Context, o options) (bad int, err error) {
	wanted, err := regexp.Compile(o.clients)
	if err != nil {
		return 0, err
	}
	for on := range strings.SplitSeq(o.on, ",") {
		if place(on) != onDaemon && place(on) != onCluster {
			return 0, fmt.Errorf("--on %q: it is daemon, cluster, or both with a comma", o.on)
		}
	}
	clients := suite.Clients()
	if !o.quick {
		clients = append(clients, suite.Variants()...)
	}
	unwanted := func(c *suite.Client) bool { return !wanted.MatchString(c.Name) }
	clients = slices.DeleteFunc(clients, unwanted)
	ranged := slices.DeleteFunc(suite.RangeMembers(), unwanted)
	consumers := slices.DeleteFunc(suite.Consumers(), unwanted)
	all := slices.Concat(jobs(clients, ranged, o), consumerJobs(consumers, o), laneJobs(slices.Concat(clients, consumers), o))
	all = inShard(all, o.shard)
	needed := clientsOf(all)
	begin := time.Now()
	if _, err := realkafka.Install(ctx); err != nil {
		return 0, err
	}
	if err := suite.Install(ctx, needed); err != nil {
		return 0, err
	}
	fmt.Fprintf(os.Stdout, "installed %d clients in %.0f s\n", len(needed), time.Since(begin).Seconds())

	if o.logs != "" {
		if err := os.MkdirAll(o.logs, 0o755); err != nil {
			return 0, err
		}
	} else {
		if o.logs, err = os.MkdirTemp("", "interop-"); err != nil {
			return 0, err
		}
		defer func() {
			if bad == 0 && err == nil {
				_ = os.RemoveAll(o.logs)
			} else {
				fmt.Fprintln(os.Stdout, "logs are in", o.logs)
			}
		}()
	}
	r := &runner{options: o, secure: map[int]*suite.SecureKafka{}}
	if err := r.prepare(ctx); err != nil {
		return 0, errors.Join(err, r.close())
	}
	pairs, err := r.play(ctx, all)
	var cases []suite.ToolCase
	if err == nil && o.tools && !o.direct && o.shard.Has(0) {
		cases, err = r.compareTools(ctx)
	}
	if err := errors.Join(err, r.close()); err != nil {
		return 0, err
	}
	root, err := realkafka.RepoDir()
	if err != nil {
		return 0, err
	}
	explained, err := suite.Explained(filepath.Join(root, "test", "interop", "differential", "divergences.md"))
	if err != nil {
		return 0, err
	}
	fmt.Fprintln(os.Stdout)
	bad, err = suite.Matrix(os.Stdout, pairs, explained)
	bad += suite.ToolTable(os.Stdout, cases, explained)
	fmt.Fprintf(os.Stdout, "%.0f s\n", time.Since(begin).Seconds())
	return bad, err
}
