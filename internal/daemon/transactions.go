package daemon

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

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
//
// A node that is joining must not withdraw an API, which is fatal to Java clients. So until it has announced itself, a learner does not
// count, and a voter only keeps the level from rising.
func commonTransactionVersion(im *nodes.Image, members []raftstore.Member, last int16) int16 {
	if len(members) == 0 { // the log is not open yet
		return last
	}
	level := int16(maxTransactionVersion)
	for _, m := range members {
		if n, announced := im.Node(m.ID); announced {
			level = min(level, n.TransactionVersion())
		} else if m.Voter {
			level = min(level, last)
		}
	}
	return level
}

// firstAnnouncementsTimeout is how long the first clients of a daemon wait for the voters' announcements.
const firstAnnouncementsTimeout = 2 * time.Second

// awaitAnnouncements delays the first ApiVersions responses until all voters have announced themselves. That matters just after the
// first start of a cluster, because a client keeps the versions that it gets first.
func (p *process) awaitAnnouncements() {
	store := p.store.Load()
	if store == nil {
		return
	}
	p.announcements.Do(func() {
		for timeout := time.After(firstAnnouncementsTimeout); ; {
			im, changed := p.nodes.Image()
			pending := func(m raftstore.Member) bool { _, announced := im.Node(m.ID); return m.Voter && !announced }
			if len(im.Nodes) > 0 && !slices.ContainsFunc(store.Members(), pending) {
				return
			}
			select {
			case <-changed:
			case <-timeout:
				return
			}
		}
	})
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
