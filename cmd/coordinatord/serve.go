package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/memory/cgroup"
)

func (a *app) serveCommand() *cobra.Command {
	d := newDaemonFlags()
	cmd := &cobra.Command{
		Use:   "serve --data-dir DIR --kafka-brokers host:port,...",
		Short: "Run the daemon beside a Kafka cluster",
		Long: `Runs the daemon beside a Kafka cluster. Once it serves, it prints one line on
standard output, BOOTSTRAP=host:port; logs go to standard error. On SIGTERM,
SIGHUP or Ctrl-C it stops accepting connections, finishes the requests in flight
and exits 0; on a second SIGTERM or Ctrl-C it exits at once.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			cfg, err := d.startConfig()
			if err != nil {
				return err
			}
			ignoreBrokenPipe()
			keepHeap()
			fitContainer(&cfg, cmd.Flags(), cgroup.MemoryLimit(os.DirFS("/")))
			log, queue := startLog(d.logFormat, d.logLevel, a.stderr)
			defer queue.close()
			cfg.LogDropped, cfg.Release = queue.dropped.Load, version()
			log.Info("starting", zap.String("version", version()), zap.String("data_dir", cfg.DataDir), zap.Any("settings", explicitSettings(cmd.Flags())))
			a.logWarnings(log)
			cmd.Flags().Visit(func(f *pflag.Flag) {
				if file := f.Annotations[fromFile]; file != nil {
					daemon.WarnExposed(log, f.Name, file[0])
				}
			})
			return daemon.Run(cmd.Context(), cfg, log, a.announce)
		}),
	}
	d.register(cmd)
	d.registerKafka(cmd)
	return cmd
}

// ignoreBrokenPipe keeps the daemon running when the reader of its log or its standard output goes away. A write then fails instead of
// ending the process with SIGPIPE.
func ignoreBrokenPipe() { signal.Ignore(syscall.SIGPIPE) }

// announce prints the BOOTSTRAP line, the daemon's only standard output, once it serves.
func (a *app) announce(bootstrap string) error {
	_, err := fmt.Fprintf(a.stdout, "BOOTSTRAP=%s\n", bootstrap)
	return err
}
