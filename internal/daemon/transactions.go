package daemon

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/feature"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/raftstore"
)

// maxTransactionVersion is the highest --transaction-version.
const maxTransactionVersion = 2

// transactionVersion returns the transaction.version that Kafka and every daemon serve; 0: TxnOffsetCommit is hidden.
func (p *process) transactionVersion() int16 {
	level := min(int16(p.ownTxnLevel.Load()), kafkaTransactionVersion(p.directory))
	if !p.cfg.clustered() {
		return level
	}
	p.awaitAnnouncements()
	im, members := p.Membership()
	common := commonTransactionVersion(im, members, int16(p.txnLevel.Load()))
	if p.txnLevel.Swap(int32(common)) != int32(common) {
		p.log.Info("the transaction.version that all daemons serve has changed", zap.Int16("to", common))
	}
	return min(level, common)
}

// commonTransactionVersion returns the highest level that the members allow to be offered; last is the previous result.
func commonTransactionVersion(im *nodes.Image, members []raftstore.Member, last int16) (level int16) {
	for level < maxTransactionVersion && feature.Transactions(level+1).SupportBy(im, members...).Offers(last > level) {
		level++
	}
	return level
}

// kafkaTransactionVersion returns the highest level that the brokers support: 1 needs DescribeTransactions (Kafka 3.0), and 2 the
// EndTxn that raises the epoch (Kafka 4.0).
func kafkaTransactionVersion(directory *kafka.Directory) int16 {
	const endTxnRaisesEpoch = 5
	level := int16(maxTransactionVersion)
	for _, broker := range directory.AllVersions() {
		has := func(key kmsg.Key, version int16) bool {
			return slices.ContainsFunc(broker.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
				return k.ApiKey == int16(key) && k.MaxVersion >= version
			})
		}
		if !has(kmsg.DescribeTransactions, 0) {
			return 0
		}
		if !has(kmsg.EndTxn, endTxnRaisesEpoch) {
			level = 1
		}
	}
	return level
}
