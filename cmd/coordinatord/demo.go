package main

import (
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/internal/dev/demo"
)

func (a *app) demoCommand() *cobra.Command {
	cfg := demo.Config{Workers: 8, Seed: 1}
	handler, plain, lanes := 10, false, false
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Show lanes or key ranges at work; needs nothing else",
		Long: `Runs a daemon, a fake Kafka and workers in this process, and shows how several
workers share one partition by key ranges: how much faster they are than a plain
consumer, and what happens when a key hangs, a worker is added, one is killed,
and a plain consumer joins and leaves. It verifies that each key's records stay
in order and that none is lost. It ends within 90 seconds, and exits 1 if a
check fails.

With --lanes, plain consumers share the partition instead: their number is
doubled up to --workers, and then all but one leave.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			if cfg.Workers < demo.MinWorkers || cfg.Workers > demo.MaxWorkers {
				return usagef("--workers: %d is not between %d and %d", cfg.Workers, demo.MinWorkers, demo.MaxWorkers)
			}
			cfg.Handler = time.Duration(handler) * time.Millisecond
			if cfg.Handler < demo.MinHandler || cfg.Handler > demo.MaxHandler {
				return usagef("--handler-ms: %d is not between %d and %d", handler, demo.MinHandler.Milliseconds(), demo.MaxHandler.Milliseconds())
			}
			cfg.Out, cfg.Terminal = a.stdout, !plain && isTerminal(a.stdout)
			var report interface{ OK() bool }
			var err error
			if lanes {
				report, err = demo.RunLanes(cmd.Context(), cfg)
			} else {
				report, err = demo.Run(cmd.Context(), cfg)
			}
			if err != nil {
				return err
			}
			if !report.OK() {
				return errReported
			}
			return nil
		}),
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.BoolVar(&lanes, "lanes", lanes, "show lanes: plain consumers instead of workers")
	fs.IntVar(&cfg.Workers, "workers", cfg.Workers, "workers or consumers that share the partition")
	fs.IntVar(&handler, "handler-ms", handler, "processing time of a record, in milliseconds")
	fs.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "random seed for the order of the keys")
	fs.BoolVar(&plain, "plain", plain, "print plain lines, even on a terminal")
	return cmd
}

// isTerminal reports whether w is a terminal, on which lines can be redrawn.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	return err == nil
}
