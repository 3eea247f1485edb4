package protocol

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits on the entities that one request may name, where each costs far more memory in the response and in building it than in the
// request. Kafka has no such limits.
const (
	maxGroups     = 100_000   // in DescribeGroups, ConsumerGroupDescribe, StreamsGroupDescribe, DeleteGroups and OffsetFetch
	maxPartitions = 1_000_000 // in the heartbeats of keys 68 and 88 and in OffsetFetch, over all groups; each topic adds one to the count
)

// checkLimits rejects a request that exceeds these limits.
func checkLimits(msg kmsg.Request) error {
	groups, partitions := 0, 0
	switch m := msg.(type) {
	case *kmsg.DescribeGroupsRequest:
		groups = len(m.Groups)
	case *kmsg.ConsumerGroupDescribeRequest:
		groups = len(m.Groups)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		partitions = len(m.SubscribedTopicNames)
		for i := range m.Topics {
			partitions += 1 + len(m.Topics[i].Partitions)
		}
	case *kmsg.StreamsGroupDescribeRequest:
		groups = len(m.Groups)
	case *kmsg.StreamsGroupHeartbeatRequest:
		partitions = len(m.TaskOffsets) + len(m.TaskEndOffsets)
		for _, role := range [...][]kmsg.TaskIDs{m.ActiveTasks, m.StandbyTasks, m.WarmupTasks} {
			for i := range role {
				partitions += 1 + len(role[i].Partitions)
			}
		}
	case *kmsg.DeleteGroupsRequest:
		groups = len(m.Groups)
	case *kmsg.OffsetFetchRequest:
		groups = len(m.Groups)
		for i := range m.Topics {
			partitions += 1 + len(m.Topics[i].Partitions)
		}
		for i := range m.Groups {
			for j := range m.Groups[i].Topics {
				partitions += 1 + len(m.Groups[i].Topics[j].Partitions)
			}
		}
	}
	if groups > maxGroups {
		return fmt.Errorf("protocol: %s names %d groups, more than %d", kmsg.NameForKey(msg.Key()), groups, maxGroups)
	}
	if partitions > maxPartitions {
		return fmt.Errorf("protocol: %s names %d topics and partitions, more than %d", kmsg.NameForKey(msg.Key()), partitions, maxPartitions)
	}
	return nil
}
