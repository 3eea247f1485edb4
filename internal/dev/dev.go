// Package dev runs a daemon together with a fake Kafka in one process, for the commands dev and demo.
package dev

import (
	"context"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
)

// Run runs a daemon in front of an in-process fake Kafka until ctx ends. The fake Kafka keeps its data in the subdirectory "kafka"
// of cfg.DataDir; kafka.Dir and cfg.KafkaBrokers are ignored.
func Run(ctx context.Context, cfg daemon.Config, kafka fakekafka.Config, log *zap.Logger, announce daemon.Announce) error {
	kafka.Dir = filepath.Join(cfg.DataDir, "kafka")
	cluster, err := fakekafka.Start(ctx, kafka, log.Named("kafka"))
	if err != nil {
		return err
	}
	defer cluster.Close()
	cfg.KafkaBrokers = cluster.Addrs()
	if cfg.TransactionVersion > 1 {
		log.Warn("--transaction-version is lowered to 1: the transaction markers of the fake Kafka do not have the epochs of version 2")
		cfg.TransactionVersion = 1
	}
	return daemon.Run(ctx, cfg, log, announce)
}
