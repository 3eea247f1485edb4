package daemon

import "github.com/twmb/franz-go/pkg/kmsg"

// metadataTopicIDs is the first version of Metadata with topic ids (Kafka 2.8). The consumer protocol assigns partitions by topic id, and
// streams groups detect a recreated topic by it.
const metadataTopicIDs = 10

// kafkaHasTopicIDs reports whether Kafka is ready for the consumer protocol and for streams groups.
func (p *process) kafkaHasTopicIDs() bool {
	v := p.directory.MaxVersion(int16(kmsg.Metadata), -1)
	return v <= 0 || v >= metadataTopicIDs
}

// joinedGroups is [coordinator.Loop.JoinedGroups]; none while the daemon is starting.
func (p *process) joinedGroups(names []string) map[string]bool {
	if loop := p.loop.Load(); loop != nil {
		return loop.JoinedGroups(names)
	}
	return nil
}
