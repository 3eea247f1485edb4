package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/dev"
	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
)

// Defaults of dev.
const (
	devDataDir    = ".coordinatord"
	devPartitions = 6
)

func (a *app) devCommand() *cobra.Command {
	d := newDaemonFlags()
	d.config.DataDir = devDataDir
	kafka := fakekafka.Config{Brokers: 1, DefaultPartitions: devPartitions}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run the daemon with an in-process fake Kafka",
		Long: `Runs the daemon with an in-process fake Kafka on loopback: nothing else is
needed. Records, topics, groups and offsets are kept under --data-dir and
survive a restart or a crash. Topics are created on first use.

It is for development. The fake Kafka has no replication, quotas or security, so
other machines can connect only if you set --listen or --advertise-host.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			cfg, err := d.devConfig(&kafka)
			if err != nil {
				return err
			}
			ignoreBrokenPipe()
			log, queue := startLog(d.logFormat, d.logLevel, a.stderr)
			defer queue.close()
			cfg.LogDropped, cfg.Release = queue.dropped.Load, version()
			log.Info("starting", zap.String("version", version()), zap.String("data_dir", cfg.DataDir), zap.Any("settings", explicitSettings(cmd.Flags())))
			a.logWarnings(log)
			return dev.Run(cmd.Context(), cfg, kafka, log, func(bootstrap string) error {
				err := a.announce(bootstrap)
				if err == nil && d.logFormat != "json" { // a JSON log must hold JSON only
					fmt.Fprint(queue, nextSteps(os.Args[0], bootstrap, &cfg, &kafka))
				}
				return err
			})
		}),
	}
	fs := cmd.Flags()
	d.register(cmd)
	fs.Var(&topicsValue{&kafka.Topics}, "topics", "topics to create at startup: name:partitions,...; existing topics grow to that size")
	fs.IntVar(&kafka.DefaultPartitions, "default-partitions", kafka.DefaultPartitions, "partitions of topics that are created on first use")
	fs.IntVar(&kafka.Brokers, "brokers", kafka.Brokers, "number of brokers in the fake Kafka, with ids from 0")
	return cmd
}

func (d *daemonFlags) devConfig(kafka *fakekafka.Config) (daemon.Config, error) {
	switch {
	case kafka.Brokers < 1 || kafka.Brokers > d.config.BrokerPorts.Len():
		return daemon.Config{}, usagef("--brokers, --broker-ports: %d brokers do not fit %s", kafka.Brokers, d.config.BrokerPorts)
	case kafka.DefaultPartitions < 1 || kafka.DefaultPartitions > maxPartitions:
		return daemon.Config{}, usagef("--default-partitions: %d is not between 1 and %d", kafka.DefaultPartitions, maxPartitions)
	case d.config.FirstBrokerID > 0:
		return daemon.Config{}, usagef("--first-broker-id: the fake Kafka's brokers have ids from 0")
	}
	// A placeholder for validation: the fake Kafka's addresses are known only once it runs.
	d.config.KafkaBrokers = []string{"127.0.0.1:1"}
	cfg, err := d.startConfig()
	if err != nil {
		return daemon.Config{}, err
	}
	cfg.KafkaBrokers = nil
	return cfg, nil
}
