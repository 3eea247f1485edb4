package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
)

// How long Kafka may take to create its internal topics.
const (
	startProbeTimeout = 15 * time.Second
	checkProbeTimeout = 10 * time.Second
	checkProbeRounds  = 4 // of checkProbeTimeout, while Kafka says that it is loading them
)

var errOldKafka = errors.New("the brokers lack DescribeTransactions, which came with Kafka 3.0")

// probeMarkers logs once, after the start, if the daemon cannot read transaction markers. It retries while Kafka is unreachable.
func (p *process) probeMarkers() {
	for p.cfg.TransactionVersion != 0 && p.ctx.Err() == nil {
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
// It leaves an invalid configuration and an unreachable Kafka to [Check]. The choice of --transaction-version auto is returned apart,
// because transactions work with either version.
func CheckTransactions(ctx context.Context, cfg Config, id, group string, log *zap.Logger) (findings, choice []gateway.Finding) {
	security, err := cfg.Security.open(zap.NewNop())
	if err != nil || cfg.TransactionVersion == 0 {
		return nil, nil
	}
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{Seeds: cfg.KafkaBrokers, Ports: kafka.Ports(cfg.ports()), Security: kafka.Security(security)}, log)
	if err != nil {
		return nil, nil
	}
	defer directory.Close()
	if _, err := directory.RefreshBrokers(ctx); err != nil {
		return nil, nil
	}
	versions, _ := kadm.NewClient(directory.Client()).ApiVersions(ctx) // the probes report a failure
	if missing := missingAPIs(versions, apiTransactions); missing != nil {
		return []gateway.Finding{{Text: "Transactions: no; " + missing[0] + "."}}, nil
	}
	from := source.New(directory, source.Config{Log: log})
	defer from.Close()
	brokers := txn.NewBrokers(directory, from)
	defer brokers.Close()
	probe := func(success string, try func(context.Context) error) {
		findings = append(findings, probeFinding(ctx, success, try))
	}
	probe("The daemon can read the transaction markers in "+txn.OffsetsTopic+".", func(ctx context.Context) error {
		return txn.ProbeMarkers(ctx, brokers)
	})
	probe("The daemon can verify the transactions of "+id+".", func(ctx context.Context) error {
		return txn.ProbeProducer(ctx, brokers, id, group, int16(cfg.TransactionVersion))
	})
	if findings[0].OK && findings[1].OK {
		findings = append(findings, gateway.Finding{OK: true, Text: "Transactions: yes."})
	}
	if cfg.TransactionVersion == AutoTransactionVersion {
		choice = append(choice, versionFinding(proveVersion2(ctx, directory, brokers, cfg.GroupAuthorization)))
	}
	return findings, choice
}

// probeFinding runs a probe, which retries until its context ends. On a Kafka that has had no transaction, the probe itself causes the
// creation of an internal topic with many partitions.
func probeFinding(ctx context.Context, success string, try func(context.Context) error) gateway.Finding {
	for round := 1; ; round++ {
		limited, cancel := context.WithTimeout(ctx, checkProbeTimeout)
		err := try(limited)
		cancel()
		switch {
		case err == nil:
			return gateway.Finding{OK: true, Text: success}
		case !isLoading(err):
			return gateway.Finding{Text: fmt.Sprintf("Transactional offset commits will fail: %v.", err)}
		case round == checkProbeRounds || ctx.Err() != nil:
			return gateway.Finding{Text: fmt.Sprintf("Transactions could not be checked while Kafka loads an internal topic; try again: %v", err)}
		}
	}
}

// isLoading leaves out COORDINATOR_NOT_AVAILABLE, which lasts if Kafka has too few brokers for the topic.
func isLoading(err error) bool {
	return errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorLoadInProgress) ||
		errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.LeaderNotAvailable)
}
