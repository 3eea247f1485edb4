package kafka

import "github.com/coordinatord/coordinatord/internal/fetch"

// Leader returns the leader of a partition and its epoch (-1: Kafka reports none) from the metadata cache. It does not block. ok is false
// if the partition is not cached or has no leader.
func (d *Directory) Leader(log fetch.Log) (broker, epoch int32, ok bool) {
	return d.leader(log.Topic, log.TopicID, log.Partition)
}
