// Package source reads records from Kafka with the daemon's own login, over a fixed number of connections to each broker.
//
// A broker serves the requests of a connection one after another, and a Fetch that waits cannot be interrupted. So each broker gets six:
//
//   - two for backlogs (backlog.go), whose requests never wait for new records and carry many partitions;
//   - two for each isolation level at the ends of logs (tail.go): a long poll with a fetch session for all partitions, and a short poll
//     for those that arrive while the long one is in flight.
//
// A broker whose Fetch is late is asked for a sign of life (late.go) on a connection of the watch, or on one more.
//
// The watch has one for ListOffsets, or three if the broker is slow, and one for OffsetForLeaderEpoch. Metadata and DescribeConfigs use
// the directory's client, which has at most two more; see also [kafka.Directory.ClientFor].
package source
