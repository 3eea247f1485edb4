package main

import (
	"fmt"
	"net"
	"os"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/dev"
	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Defaults of dev.
const (
	devDataDir    = ".coordinatord"
	devListen     = "localhost:9192"
	devPartitions = 6
)

func (a *app) devCommand() *cobra.Command {
	d := newDaemonFlags()
	d.config.DataDir, d.config.Listen = devDataDir, devListen
	kafka := fakekafka.Config{Brokers: 1, DefaultPartitions: devPartitions}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run the daemon with an in-process Kafka stand-in",
		Long: `Runs the daemon with an in-process Kafka stand-in on loopback: nothing else is
needed. Records, topics, groups and offsets are kept under --data-dir; a restart
continues where the last run ended, however that ended. Topics are created on first
use. It is for development: the stand-in has no replication, quotas or security, so
clients elsewhere reach it only if --listen or --advertise-host says so.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			cfg, err := d.finishDev(&kafka)
			if err != nil {
				return err
			}
			open := false
			if !cmd.Flags().Changed("listen") {
				cfg.Listen, open = devListens(&cfg)
			}
			outliveReaders()
			log, queue := startLog(d.logFormat, d.logLevel, a.stderr)
			defer queue.close()
			cfg.LogDropped, cfg.Release = queue.dropped.Load, version()
			log.Info("starting", zap.String("version", version()), zap.String("data_dir", cfg.DataDir), zap.Any("settings", given(cmd.Flags())))
			a.logWarnings(log)
			if open {
				log.Warn("DEV IS OPEN TO EVERYBODY WHO REACHES THIS MACHINE, as it was when this data directory was made: set --listen "+devListen+
					", or --listen "+cfg.Listen+" if it is meant", zap.String("listen", cfg.Listen))
			}
			return dev.Run(cmd.Context(), cfg, kafka, log, func(bootstrap string) error {
				err := a.announce(bootstrap)
				if err == nil && d.logFormat != "json" { // a program reads that log
					fmt.Fprint(queue, nextSteps(os.Args[0], bootstrap, &cfg, &kafka))
				}
				return err
			})
		}),
	}
	fs := cmd.Flags()
	d.register(cmd)
	fs.Var(&topicsValue{&kafka.Topics}, "topics", "topics to have at start: name:partitions,...; existing ones grow to it")
	fs.IntVar(&kafka.DefaultPartitions, "default-partitions", kafka.DefaultPartitions, "partitions of topics that are created on first use")
	fs.IntVar(&kafka.Brokers, "brokers", kafka.Brokers, "brokers of the stand-in, ids from 0")
	return cmd
}

// devListens returns where dev listens that was not told: on loopback, unless it was told a host for clients elsewhere, or goes on with a
// directory from when it listened everywhere.
func devListens(cfg *daemon.Config) (listen string, open bool) {
	everywhere := daemon.DefaultConfig()
	elsewhere := cfg.AdvertiseHost != everywhere.AdvertiseHost && !net.ParseIP(cfg.AdvertiseHost).IsLoopback()
	open = !elsewhere && !raftstore.ClosedPorts(cfg.DataDir)
	if elsewhere || open {
		return everywhere.Listen, open
	}
	return cfg.Listen, false
}

func (d *daemonFlags) finishDev(kafka *fakekafka.Config) (daemon.Config, error) {
	switch {
	case kafka.Brokers < 1 || kafka.Brokers > d.config.BrokerPorts.Len():
		return daemon.Config{}, usagef("--brokers, --broker-ports: %d brokers do not fit %s", kafka.Brokers, d.config.BrokerPorts)
	case kafka.DefaultPartitions < 1 || kafka.DefaultPartitions > maxPartitions:
		return daemon.Config{}, usagef("--default-partitions: %d is not between 1 and %d", kafka.DefaultPartitions, maxPartitions)
	case d.config.FirstBrokerID > 0:
		return daemon.Config{}, usagef("--first-broker-id: the stand-in's brokers have ids from 0")
	}
	// The stand-in's addresses are known once it runs; this one only stands for them in the validation.
	d.config.KafkaBrokers = []string{"127.0.0.1:1"}
	cfg, err := d.finishStart()
	if err != nil {
		return daemon.Config{}, err
	}
	cfg.KafkaBrokers = nil
	return cfg, nil
}
