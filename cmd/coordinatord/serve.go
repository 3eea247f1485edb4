package main

import (
	"fmt"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/daemon"
)

func (a *app) serveCommand() *cobra.Command {
	d := newDaemonFlags()
	cmd := &cobra.Command{
		Use:   "serve --data-dir DIR --kafka-brokers host:port,...",
		Short: "Run the daemon beside a Kafka cluster",
		Long: `Runs the daemon beside a Kafka cluster. When it serves, it prints one line on
standard output, BOOTSTRAP=host:port; logs go to standard error. SIGTERM, SIGHUP or
Ctrl-C stops accepting, finishes what is in flight and exits 0; a second SIGTERM or
Ctrl-C exits at once.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			cfg, err := d.finishStart()
			if err != nil {
				return err
			}
			outliveReaders()
			keepHeap()
			log, queue := startLog(d.logFormat, d.logLevel, a.stderr)
			defer queue.close()
			cfg.LogDropped, cfg.Release = queue.dropped.Load, version()
			log.Info("starting", zap.String("version", version()), zap.String("data_dir", cfg.DataDir), zap.Any("settings", given(cmd.Flags())))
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

// outliveReaders keeps the daemon running when whoever reads its log or its standard output goes away: a write then fails,
// where it would by default end the process by SIGPIPE.
func outliveReaders() { signal.Ignore(syscall.SIGPIPE) }

// announce tells whoever started the daemon that it serves: this is the one line of standard output.
func (a *app) announce(bootstrap string) error {
	_, err := fmt.Fprintf(a.stdout, "BOOTSTRAP=%s\n", bootstrap)
	return err
}
