package daemon

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// metadataTopicIDs is the first version of Metadata with topic ids (Kafka 2.8). The consumer protocol assigns partitions by topic id.
const metadataTopicIDs = 10

// consumerProtocol reports whether Kafka and every daemon are ready for the consumer protocol.
func (p *process) consumerProtocol() bool {
	if v := p.directory.MaxVersion(int16(kmsg.Metadata), -1); v > 0 && v < metadataTopicIDs {
		return false
	}
	if !p.cfg.clustered() {
		return true
	}
	p.awaitAnnouncements()
	all := p.support(featureConsumer).offers(p.consumers.Load())
	if p.consumers.Swap(all) != all {
		p.log.Info("the availability of the consumer protocol has changed", zap.Bool("offered", all))
	}
	return all
}
