// Package partitions shows clients the partitions that Kafka does not have: those of views, lanes and the inputs of scaled applications.
//
// It adds them to Metadata and DescribeTopicPartitions, and translates ListOffsets and OffsetForLeaderEpoch to the real partitions. It asks
// for the real topic on the client's own connection, so that Kafka applies the client's ACLs. Package clients decides who is shown lanes,
// and package internal/fetch/serve serves the records.
package partitions
