package daemon

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/feature"
)

// metadataTopicIDs is the first version of Metadata with topic ids (Kafka 2.8). The consumer protocol assigns partitions by topic id, and
// streams groups detect a recreated topic by it.
const metadataTopicIDs = 10

// consumerProtocol reports whether Kafka and every daemon are ready for the consumer protocol.
func (p *process) consumerProtocol() bool {
	return p.offersProtocol("consumer", feature.Consumer, &p.consumers)
}

// streamsProtocol reports whether Kafka and every daemon are ready for streams groups.
func (p *process) streamsProtocol() bool {
	return p.offersProtocol("streams", feature.Streams, &p.streams)
}

// offersProtocol keeps its result in offered, and logs a change.
func (p *process) offersProtocol(name string, f feature.Feature, offered *atomic.Bool) bool {
	if v := p.directory.MaxVersion(int16(kmsg.Metadata), -1); v > 0 && v < metadataTopicIDs {
		return false
	}
	if !p.cfg.clustered() {
		return true
	}
	p.awaitAnnouncements()
	all := p.support(f).Offers(offered.Load())
	if offered.Swap(all) != all {
		p.log.Info("the availability of the "+name+" protocol has changed", zap.Bool("offered", all))
	}
	return all
}

// joinedGroups is [coordinator.Loop.JoinedGroups]; none while the daemon is starting.
func (p *process) joinedGroups(names []string) map[string]bool {
	if loop := p.loop.Load(); loop != nil {
		return loop.JoinedGroups(names)
	}
	return nil
}
