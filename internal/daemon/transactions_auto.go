package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// AutoTransactionVersion is the --transaction-version that offers 2 where it is proved to work for every application, and else 1.
// With version 2 the daemon's own user adds a client's group to the client's transaction.
const AutoTransactionVersion = -1

// offeredFile is empty. It exists once the daemon has offered version 2, with which producers then go on for as long as they run.
const offeredFile = "transaction-version-2"

// An obstacle is a reason against version 2 that lasts until an operator removes it.
type obstacle string

func (o obstacle) Error() string { return string(o) }

const (
	errBrokersBelow2 obstacle = "the brokers' own transaction.version is below 2"
	errHiddenACLs    obstacle = "the brokers lack DescribeAcls, so the daemon cannot prove its rights"
	errLendsRights   obstacle = "with this --group-authorization, clients could use the daemon's rights on the transactions of others"
)

// proveVersion2 returns nil if version 2 works for every application, an [obstacle] if not, and another error if Kafka has not said.
func proveVersion2(ctx context.Context, directory *kafka.Directory, brokers *txn.Brokers, mode gateway.RightsMode) error {
	ask := kmsg.NewPtrApiVersionsRequest() // the directory's cache may be empty, or that of an earlier run
	ask.ClientSoftwareName, ask.ClientSoftwareVersion = kafka.SoftwareName, kafka.SoftwareVersion
	versions, err := ask.RequestWith(ctx, directory.Client())
	if err == nil {
		err = kerr.ErrorForCode(versions.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("cannot read the brokers' features: %w", err)
	}
	if !slices.ContainsFunc(versions.FinalizedFeatures, isVersion2) {
		return errBrokersBelow2
	}
	if !kversion.FromApiVersionsResponse(versions).HasKey(kmsg.DescribeACLs.Int16()) { // a hosted service may have rights of its own
		return errHiddenACLs
	}
	rules, err := brokers.Rules(ctx)
	switch {
	case errors.Is(err, kafka.ErrNoAuthorizer):
		return nil
	case mode != gateway.RightsKafka && (err == nil || txn.Denied(err)):
		return errLendsRights
	case err == nil:
		err = brokers.ProveAdding(ctx, rules)
	}
	if txn.Denied(err) {
		return obstacle(err.Error())
	}
	return err
}

func isVersion2(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
	return f.Name == "transaction.version" && f.MaxVersionLevel >= maxTransactionVersion
}

// versionChoice keeps [process.ownTxnLevel]. Once it is 2, neither a lost right nor Kafka's absence lowers it: franz-go never returns
// to version 1, and would abort every transaction.
type versionChoice struct {
	*process
	reason error // the last one that was logged
}

// proofEvery is the pause after an obstacle. Each refusal leaves a line in the log of Kafka's authorizer.
const proofEvery = time.Minute

// start makes the first choice, before the daemon announces itself and serves: clients keep the versions that they get first.
func (c *versionChoice) start(ctx context.Context, reachable bool) {
	if c.cfg.TransactionVersion != AutoTransactionVersion {
		c.set(c.cfg.TransactionVersion)
		return
	}
	if c.ownTxnLevel.Load() < maxTransactionVersion && c.clusterOffers2(ctx) {
		c.set(maxTransactionVersion)
	}
	if c.settled() {
		return
	}
	answered := false
	if reachable {
		ctx, cancel := context.WithTimeout(ctx, c.directory.Patience(kafkaTimeout))
		defer cancel()
		answered = c.review(ctx)
	}
	c.workers.Go(func() {
		for pause := time.Second; !c.settled(); pause = min(2*pause, proofEvery) {
			if answered {
				pause = proofEvery
			}
			if !await.Sleep(c.ctx, pause) {
				return
			}
			answered = c.review(c.ctx)
		}
	})
}

// firstTransactionVersion returns the level of a daemon that has not asked Kafka yet.
func (c *Config) firstTransactionVersion() int32 {
	if c.TransactionVersion != AutoTransactionVersion {
		return c.TransactionVersion
	}
	if _, err := os.Stat(filepath.Join(c.DataDir, offeredFile)); err == nil {
		return maxTransactionVersion
	}
	return 1
}

// clusterOffers2 reports whether all daemons have announced version 2. One that joins them, or has lost its disk, must not withdraw it.
func (c *versionChoice) clusterOffers2(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	joins := c.cfg.Join != "" || c.store.Load().Standing().Voteless // so the others have announced themselves before
	for {
		im, changed := c.nodes.Image()
		if len(im.Nodes) > 0 || !joins {
			below2 := func(n nodes.Node) bool { return n.TransactionVersion() < maxTransactionVersion }
			return len(im.Nodes) > 0 && !slices.ContainsFunc(im.Nodes, below2)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// settled reports whether no response of Kafka could change the level.
func (c *versionChoice) settled() bool {
	return c.ownTxnLevel.Load() == maxTransactionVersion && c.cfg.GroupAuthorization == gateway.RightsKafka
}

// review tries the proof, and reports whether Kafka has answered.
func (c *versionChoice) review(ctx context.Context) (answered bool) {
	err := proveVersion2(ctx, c.directory, c.txns, c.cfg.GroupAuthorization)
	offered := c.ownTxnLevel.Load() == maxTransactionVersion
	switch {
	case err == nil && !offered:
		c.log.Info("this daemon serves transaction.version 2: Kafka lets it add every group to every transaction")
		c.set(maxTransactionVersion)
		c.reason = nil
	case err == nil, offered && !errors.Is(err, errLendsRights), c.ctx.Err() != nil:
	default:
		c.set(1)
		c.explain(err)
	}
	return err == nil || errors.As(err, new(obstacle))
}

func (c *versionChoice) explain(reason error) {
	if c.reason != nil && c.reason.Error() == reason.Error() {
		return
	}
	c.reason = reason
	level := zap.WarnLevel
	if errors.Is(reason, errBrokersBelow2) { // no worse than Kafka itself
		level = zap.InfoLevel
	}
	c.log.Log(level, "clients get transaction.version 1, in which a late offset commit can land in the producer's next transaction", zap.NamedError("reason", reason))
}

// set stores the level, and only then offers and announces it.
func (c *versionChoice) set(level int32) {
	path := filepath.Join(c.cfg.DataDir, offeredFile)
	var err error
	if level == maxTransactionVersion {
		err = replaceFile(path, nil)
	} else if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		c.log.Warn("cannot store the transaction.version; a restart may change it", zap.Error(err))
	}
	if c.ownTxnLevel.Swap(level) != level {
		select {
		case c.reach.announce <- struct{}{}:
		default:
		}
	}
}

// versionFinding says which version a daemon with --transaction-version auto chooses at its first start.
func versionFinding(proof error) gateway.Finding {
	switch {
	case proof == nil:
		return gateway.Finding{OK: true, Text: "Transaction version: 2, as at the brokers."}
	case errors.Is(proof, errBrokersBelow2):
		return gateway.Finding{OK: true, Text: fmt.Sprintf("Transaction version: 1; %v.", proof)}
	case errors.Is(proof, errLendsRights):
		return gateway.Finding{Text: fmt.Sprintf("Transaction version: 1, not the brokers' 2; %v.", proof)}
	}
	return gateway.Finding{Text: fmt.Sprintf("Transaction version: 1, not the brokers' 2; %v. A daemon that has offered 2 goes on offering it.", proof)}
}
