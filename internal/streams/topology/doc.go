// Package topology has the topology of a streams group (KIP-1071): its checks, and the numbers of tasks and partitions that follow from
// the partition counts of its source topics. It is pure. Texts that Kafka has too are Kafka's.
//
// A topology from a client must pass [Topology.CheckNames], [Topology.CheckRegex], [Topology.CheckChangelogs] and
// [Topology.CheckStructure] before it is resolved. They are separate because Kafka makes other checks between them.
package topology
