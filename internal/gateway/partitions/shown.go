package partitions

import (
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// minShared is the length from which a list of partitions is worth keeping.
const minShared = 1000

type metadataPartition = kmsg.MetadataResponseTopicPartition

// lastShown keeps the last long list of partitions in Metadata. In a rebalance, hundreds of members ask for the same one at once, and
// their copies would be most of the daemon's garbage. It is safe for concurrent use.
type lastShown struct{ list atomic.Pointer[shownList] }

// shownList is the arguments of shownPartitions, and its result.
type shownList struct {
	table          *lane.Table
	count          int32
	inKafka, shown []metadataPartition
}

// partitions is shownPartitions for Metadata. The caller must change neither the result nor, afterwards, inKafka.
func (s *lastShown) partitions(inKafka []metadataPartition, t *lane.Table, count int32) []metadataPartition {
	slices.SortFunc(inKafka, func(a, b metadataPartition) int { return int(a.Partition) - int(b.Partition) })
	if last := s.list.Load(); last != nil && last.table == t && last.count == count && slices.EqualFunc(last.inKafka, inKafka, samePartition) {
		return last.shown
	}
	shown := shownPartitions(inKafka, t, count, func(p *metadataPartition) (number, epoch *int32, leader int32) {
		return &p.Partition, &p.LeaderEpoch, p.Leader
	})
	if len(shown) >= minShared {
		s.list.Store(&shownList{t, count, inKafka, shown})
	}
	return shown
}

// samePartition is false with unknown tags, which may point into a connection's buffer.
func samePartition(a, b metadataPartition) bool {
	return a.ErrorCode == b.ErrorCode && a.Partition == b.Partition && a.Leader == b.Leader && a.LeaderEpoch == b.LeaderEpoch &&
		slices.Equal(a.Replicas, b.Replicas) && slices.Equal(a.ISR, b.ISR) && slices.Equal(a.OfflineReplicas, b.OfflineReplicas) &&
		a.UnknownTags.Len()+b.UnknownTags.Len() == 0
}
