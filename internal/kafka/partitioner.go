package kafka

import "github.com/twmb/franz-go/pkg/kgo"

// JavaPartition returns the partition that the default partitioner of the Java client chooses for a key.
func JavaPartition(key []byte, partitions int32) int32 {
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: key}, int(partitions)))
}
