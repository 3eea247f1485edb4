package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/raftstore"
)

// How long Kafka may take to create its internal topics.
const (
	startProbeTimeout = 15 * time.Second
	checkProbeTimeout = 10 * time.Second
)

var errOldKafka = errors.New("the brokers lack DescribeTransactions, which came with Kafka 3.0")

// probeMarkers logs once, after the start, if the daemon cannot read transaction markers. It retries while Kafka is unreachable.
func (p *process) probeMarkers() {
	for p.cfg.TransactionVersion > 0 && p.ctx.Err() == nil {
		if kafkaTransactionVersion(p.directory) == 0 {
			p.log.Warn("transactional offset commits are not offered: " + errOldKafka.Error())
			return
		}
		ctx, cancel := context.WithTimeout(p.ctx, startProbeTimeout)
		err := txn.ProbeMarkers(ctx, p.txns)
		cancel()
		switch {
		case err == nil || p.ctx.Err() != nil:
			return
		case txn.Denied(err) || errors.Is(err, txn.ErrNoTopic):
			p.log.Warn("transactional offset commits will fail: " + err.Error() + " (--transaction-version 0 turns them off)")
			return
		}
	}
}

// CheckTransactions checks that Kafka lets a daemon with this configuration serve the transactions of a transactional id in a group.
// It leaves an invalid configuration and an unreachable Kafka to [Check].
func CheckTransactions(ctx context.Context, cfg Config, id, group string, log *zap.Logger) (findings []gateway.Finding) {
	security, err := cfg.Security.open(zap.NewNop(), raftstore.Used(cfg.DataDir))
	if err != nil || cfg.TransactionVersion == 0 {
		return nil
	}
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{Seeds: cfg.KafkaBrokers, Ports: kafka.Ports(cfg.ports()), Security: kafka.Security(security)}, log)
	if err != nil {
		return nil
	}
	defer directory.Close()
	if _, err := directory.RefreshBrokers(ctx); err != nil {
		return nil
	}
	from := source.New(directory, source.Config{Log: log})
	defer from.Close()
	brokers := txn.NewBrokers(directory, from)
	defer brokers.Close()
	probe := func(success string, try func(context.Context) error) {
		ctx, cancel := context.WithTimeout(ctx, checkProbeTimeout)
		defer cancel()
		finding := gateway.Finding{OK: true, Text: success}
		if err := try(ctx); err != nil {
			finding = gateway.Finding{Text: fmt.Sprintf("Transactional offset commits will fail: %v.", err)}
		}
		findings = append(findings, finding)
	}
	probe("The daemon can read the transaction markers in "+txn.OffsetsTopic+".", func(ctx context.Context) error {
		return txn.ProbeMarkers(ctx, brokers)
	})
	probe("The daemon can verify the transactions of "+id+".", func(ctx context.Context) error {
		return txn.ProbeProducer(ctx, brokers, id, group, int16(cfg.TransactionVersion))
	})
	return findings
}
