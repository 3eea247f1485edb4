package daemon

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

// featureConsumer is the setting by which a daemon announces that it knows the requests and records of the consumer protocol (KIP-848).
var featureConsumer = nodes.Setting{Key: "feature.consumer-protocol", Value: "1"}

// metadataTopicIDs is the first version of Metadata with topic ids (Kafka 2.8), by which members are told their partitions.
const metadataTopicIDs = 10

// consumerProtocol reports whether Kafka and every daemon are ready for the consumer protocol.
func (p *process) consumerProtocol() bool {
	if v := p.directory.MaxVersion(int16(kmsg.Metadata), -1); v > 0 && v < metadataTopicIDs {
		return false
	}
	if !p.cfg.clustered() {
		return true
	}
	store := p.store.Load()
	if store == nil {
		return false
	}
	p.announcements.Do(func() { p.awaitAnnouncements(store) })
	im, _ := p.nodes.Image()
	all := allAnnounce(featureConsumer, im, store.Members(), p.consumers.Load())
	if p.consumers.Swap(all) != all {
		p.log.Info("the offer of the consumer protocol has changed", zap.Bool("offered", all))
	}
	return all
}

// allAnnounce reports whether the members have a feature. A node that is joining must not withdraw an API, which is fatal to Java's
// clients: until it has announced itself, a learner does not count and a voter keeps the last result.
func allAnnounce(feature nodes.Setting, im *nodes.Image, members []raftstore.Member, last bool) bool {
	for _, m := range members {
		n, announced := im.Node(m.ID)
		if announced && !slices.Contains(n.Settings, feature) || !announced && m.Voter && !last {
			return false
		}
	}
	return len(members) > 0 || last
}
