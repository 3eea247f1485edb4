// Command cuts cuts the network between daemons, brokers and clients, in namespaces of its own. It needs root.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/test/interop/cuts"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "cuts:", err)
		os.Exit(1)
	}
}

func run() error {
	if cuts.IsInside() {
		return cuts.Inside(context.Background())
	}
	var o cuts.Options
	flag.IntVar(&o.Cuts, "cuts", 0, "how many cuts to make; the rows take turns (default: one for each row)")
	flag.StringVar(&o.Rows, "rows", "", "a regular expression for the names of the rows (default: all)")
	flag.StringVar(&o.Groups, "groups", "", "a regular expression for the clients' groups, such as java-view or transactions (default: all)")
	flag.DurationVar(&o.Target, "target", 15*time.Second, "how soon clients must go on after the cut of a daemon; 0: before the heal")
	flag.DurationVar(&o.Hold, "hold", 8*time.Second, "the least length of a daemon's cut")
	flag.BoolVar(&o.Keep, "keep", false, "keep the logs and data of a run that passes")
	flag.Func("binary", "the `program` of the next daemon, as during an upgrade; may be repeated (default: built from the source)", func(s string) error {
		o.Binaries = append(o.Binaries, s)
		return nil
	})
	flag.Func("arg", "an `argument` for each daemon, such as --transaction-version=2; may be repeated", func(s string) error {
		o.Args = append(o.Args, s)
		return nil
	})
	if flag.Parse(); flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flag.Arg(0))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return cuts.Run(ctx, o)
}
