// Command rolling restarts the daemons of a cluster one after another under load: to upgrade them from the release before, as they are,
// with views, lanes, a streams group, a guarded group, a parked key and a scaled application under load, and to take up TLS.
// Before that it restarts the brokers of the Kafka behind them, with clients of their own. It exits 1 when the daemons'
// clients see more of it than Kafka's.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"

	"github.com/coordinatord/coordinatord/test/interop/suite"
)

func main() {
	target := flag.Duration("target", time.Second, "how long no commit of a group may be acknowledged; 0: any time")
	control := flag.Bool("control", true, "restart the brokers of Kafka first; without it complaints are not judged")
	binary := flag.String("binary", "", "the daemon to run; built from the source by default")
	from := flag.String("from", string(lab.LastRelease), "the commit of the release to upgrade from")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *target, lab.Release(*from), *binary, *control)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "rolling:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, target time.Duration, from lab.Release, bin string, control bool) (err error) {
	dir, err := os.MkdirTemp("", "coordinatord-rolling-")
	if err != nil {
		return err
	}
	defer func() {
		if err == nil {
			err = os.RemoveAll(dir)
		} else {
			err = fmt.Errorf("%w; logs are in %s", err, dir)
		}
	}()
	if bin == "" {
		if bin, err = lab.Build(ctx, dir); err != nil {
			return err
		}
	}
	clients := append(suite.Few(), suite.Consumers()...)
	if err := suite.Install(ctx, clients); err != nil {
		return err
	}
	kafka, err := realkafka.Start(ctx, realkafka.Options{Brokers: 3, Heap: "512m"})
	if err != nil {
		return err
	}
	defer func() { _ = kafka.Close() }()

	var theirs *suite.Rolled
	if control {
		fmt.Fprintln(os.Stdout, "restarting the brokers of Kafka, with clients of their own")
		if theirs, err = suite.RunRolling(ctx, suite.Trio(kafka), clients, filepath.Join(dir, "rolling-kafka")); err != nil {
			return fmt.Errorf("the control, directly on Kafka: %w", err)
		}
	}
	released, err := from.Build(ctx, dir)
	if err != nil {
		return err
	}
	cluster, err := suite.StartClusterWith(ctx, lab.Options{
		Bin: released, Dir: filepath.Join(dir, "daemons"), Kafka: kafka.Bootstrap(), FirstBroker: kafka.Brokers()[0].ID,
		Args: []string{lab.NoInitialDelay}, NodeArgs: oldLogStores,
	})
	if err != nil {
		return err
	}
	ours, err := roll(ctx, cluster, from, clients, dir, binaries{released, bin})
	if err := errors.Join(err, cluster.Close()); err != nil {
		return err
	}
	show(os.Stdout, clients, ours, theirs)
	return checkTargets(ours, theirs, target)
}

// oldLogStores gives the old daemons one log store each. The upgrade keeps the flags, and must convert the logs all the same.
var oldLogStores = map[int][]string{1: {"--raft-log-store=wal"}, 2: {"--raft-log-store=bbolt"}}

// checkConverted fails unless a stopped daemon has its log in segments.
func checkConverted(ctx context.Context, n *lab.Node) error {
	out, err := exec.CommandContext(ctx, n.Bin, "inspect", "--data-dir", n.Dir).CombinedOutput()
	if err == nil && !strings.Contains(string(out), "log in segments") {
		err = errors.New("the upgrade has not converted its log")
	}
	if err != nil {
		return fmt.Errorf("node %d: %w: %.500s", n.ID, err, out)
	}
	return nil
}

// rolled is a rolling restart of the daemons, and what it was for.
type rolled struct {
	what string
	*suite.Rolled
}

// roll upgrades daemons of the release before, which converts their logs, and has them take up TLS: first for who wants it, then for everybody.
func roll(ctx context.Context, cluster *suite.Cluster, from lab.Release, clients []*suite.Client, dir string, bin binaries) (all []rolled, err error) {
	encryption, err := testca.New(dir)
	if err != nil {
		return nil, err
	}
	files, err := encryption.Issue("coordinatord")
	if err != nil {
		return nil, err
	}
	upgraded, err := upgrade(ctx, cluster, from, clients, dir, bin)
	if err != nil {
		return nil, fmt.Errorf("upgrade: %w", err)
	}
	all = append(all, rolled{"upgrade", upgraded})
	var unconverted error
	optional := []string{"--tls-mode", "optional"}
	for _, step := range []struct {
		what      string
		encrypted bool // the clients
		change    func(*lab.Node)
	}{
		{"tls-optional", false, func(n *lab.Node) {
			unconverted = errors.Join(unconverted, checkConverted(ctx, n))
			n.Args = slices.Concat(n.Args, []string{"--tls-cert", files.Cert, "--tls-key", files.Key}, optional)
		}},
		{"tls-required", true, func(n *lab.Node) { n.Args = n.Args[:len(n.Args)-len(optional)] }},
	} {
		fmt.Fprintf(os.Stdout, "restarting the daemons: %s\n", step.what)
		if cluster.Change = step.change; step.encrypted {
			cluster.Encrypt(encryption)
		}
		r, err := suite.RunRolling(ctx, cluster, clients, filepath.Join(dir, "rolling-"+step.what))
		if err = errors.Join(unconverted, err); err != nil {
			return nil, fmt.Errorf("%s: %w", step.what, err)
		}
		all = append(all, rolled{step.what, r})
	}
	return all, nil
}

func show(to io.Writer, clients []*suite.Client, ours []rolled, theirs *suite.Rolled) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	columns := ours
	if theirs != nil {
		columns = append(slices.Clone(ours), rolled{"Kafka itself", theirs})
	}
	for _, r := range columns {
		fmt.Fprintf(w, "\t%s", r.what)
	}
	fmt.Fprintln(w, "\t")
	row := func(what string, of func(*suite.Rolled) any) {
		fmt.Fprint(w, what)
		for _, r := range columns {
			fmt.Fprintf(w, "\t%v", of(r.Rolled))
		}
		fmt.Fprintln(w, "\t")
	}
	for _, c := range clients {
		clientRow := func(what string, of func(*suite.Rolled) any) {
			row(c.Name+": "+what, of)
		}
		clientRow("partitions assigned or taken away", func(r *suite.Rolled) any { return r.Rebalances[c.Name] })
		clientRow("lines of complaint", func(r *suite.Rolled) any { return r.Complaints[c.Name] })
		clientRow("longest pause", func(r *suite.Rolled) any { return r.Pauses[c.Name].Round(time.Millisecond) })
	}
	row("steady groups: members that had to join again", func(r *suite.Rolled) any { return r.Steady.Joins })
	row("steady groups: times that acknowledged commits were gone", func(r *suite.Rolled) any { return r.Steady.Broken })
	row("steady groups: longest time without a commit", func(r *suite.Rolled) any { return r.Steady.Pause.Round(time.Millisecond) })
	row("the restart took", func(r *suite.Rolled) any { return r.Took.Round(100 * time.Millisecond) })
	_ = w.Flush()
}

func checkTargets(ours []rolled, theirs *suite.Rolled, target time.Duration) error {
	var short []string
	for _, r := range ours {
		if n := r.Moved(); n > 0 {
			short = append(short, fmt.Sprintf("%s: %d rebalances", r.what, n))
		}
		if theirs != nil && r.Complained() > theirs.Complained() {
			short = append(short, fmt.Sprintf("%s: %d lines of complaint, and %d when Kafka itself is restarted", r.what, r.Complained(), theirs.Complained()))
		}
		if p := r.Steady.Pause; target > 0 && p > target {
			short = append(short, fmt.Sprintf("%s: no commit for %v, more than %v", r.what, p.Round(time.Millisecond), target))
		}
	}
	if short != nil {
		return errors.New("FALLS SHORT: " + strings.Join(short, "; "))
	}
	return nil
}
