package daemon

import (
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/raftstore"
)

// maxTransactionVersion is the highest --transaction-version.
const maxTransactionVersion = 2

// featureTransactions is the key by which a daemon announces that it serves a transaction.version. Each level has its own key,
// because the values of one key have to agree in a cluster.
func featureTransactions(level int16) string {
	return "feature.transactions." + strconv.Itoa(int(level))
}

func (c *Config) transactionFeatures() (features []nodes.Setting) {
	features = append(features, nodes.Setting{Key: featureGate, Value: "1"})
	for level := range int16(c.TransactionVersion) {
		features = append(features, nodes.Setting{Key: featureTransactions(level + 1), Value: "1"})
	}
	return features
}

// transactionVersion returns the transaction.version that Kafka and every daemon serve; 0: TxnOffsetCommit is hidden.
func (p *process) transactionVersion() int16 {
	level := min(int16(p.cfg.TransactionVersion), kafkaTransactionVersion(p.directory))
	if !p.cfg.clustered() {
		return level
	}
	store := p.store.Load()
	if store == nil {
		return 0
	}
	p.announcements.Do(func() { p.awaitAnnouncements(store) })
	im, _ := p.nodes.Image()
	common := commonTransactionVersion(im, store.Members(), int16(p.txnLevel.Load()))
	if p.txnLevel.Swap(int32(common)) != int32(common) {
		p.log.Info("the transaction.version that all daemons serve has changed", zap.Int16("to", common))
	}
	return min(level, common)
}

// announcementPatience is how long the first clients of a daemon wait for the voters' announcements.
const announcementPatience = 2 * time.Second

// awaitAnnouncements covers the moments after the first start of a cluster: a client keeps the versions that it is told first.
func (p *process) awaitAnnouncements(store *raftstore.Store) {
	for timeout := time.After(announcementPatience); ; {
		im, changed := p.nodes.Image()
		silent := func(m raftstore.Member) bool { _, announced := im.Node(m.ID); return m.Voter && !announced }
		if len(im.Nodes) > 0 && !slices.ContainsFunc(store.Members(), silent) {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			return
		}
	}
}

// commonTransactionVersion returns the lowest level that the members have announced. A node that is joining must not withdraw the
// API, which is fatal to Java's producer: until it has announced itself, a learner does not count and a voter keeps the last level.
func commonTransactionVersion(im *nodes.Image, members []raftstore.Member, last int16) int16 {
	if len(members) == 0 {
		return last
	}
	level := int16(maxTransactionVersion)
	for _, m := range members {
		n, announced := im.Node(m.ID)
		if !announced && m.Voter {
			level = min(level, last)
		}
		for announced && level > 0 && !slices.Contains(n.Settings, nodes.Setting{Key: featureTransactions(level), Value: "1"}) {
			level--
		}
	}
	return level
}

// kafkaTransactionVersion returns the highest level that the brokers allow: 1 takes DescribeTransactions (Kafka 3.0), and 2 the EndTxn
// that raises the epoch (Kafka 4.0).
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
