// Command chaos kills daemons of a cluster with -9, most often the leader, while plain and range members commit, and
// replaces some. It exits 1 when a promise is broken and 3 when groups took too long to commit again.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"

	"github.com/coordinatord/coordinatord/test/interop/suite"
)

func main() {
	kills := flag.Int("kills", 100, "how many faults to inject")
	faults := flag.String("faults", "", "the faults of test/lab to inject in turn, a regular expression; default: the leader is killed, and now and then replaced; every tenth time all are killed")
	groups := flag.Int("groups", 60, "plain groups, beside a range group")
	target := flag.Duration("target", 2*time.Second, "how long the slowest group may take to commit again after the leader was killed; 0: any time")
	binary := flag.String("binary", "", "the daemon to run; built from the source by default")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	seen, err := run(ctx, *faults, suite.ChaosOptions{Faults: suite.ChaosKills, Rounds: *kills, Groups: *groups, Binary: *binary, Out: os.Stdout})
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(1)
	}
	if worst := seen.Recovery[lab.LeaderKilled.Name].Worst(); *target > 0 && worst > *target {
		fmt.Fprintf(os.Stdout, "FALLS SHORT: %v is more than %v\n", worst.Round(time.Millisecond), *target)
		os.Exit(3)
	}
}

func run(ctx context.Context, faults string, o suite.ChaosOptions) (seen *suite.Chaos, err error) {
	if faults != "" {
		if o.Faults, err = lab.Faults(faults); err != nil {
			return nil, err
		}
	}
	dir, err := os.MkdirTemp("", "coordinatord-chaos-")
	if err != nil {
		return nil, err
	}
	o.Dir = filepath.Join(dir, "run")
	seen, err = suite.RunChaos(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("%w; logs are in %s", err, dir)
	}
	fmt.Fprint(os.Stdout, seen)
	return seen, os.RemoveAll(dir)
}
