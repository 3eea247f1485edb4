// Package lane is the pure model of lanes: key ranges of a partition that plain consumers see as further partitions of the same topic.
//
// A lane is an interval of a partition's slots, usually a half. A replicated [Table] for each topic id gives each lane in use a partition
// number, and lists the clients whose Metadata responses show these numbers. A number means the same on every connection, so a wrong
// guess about a client can stall it or repeat records, but cannot make it skip any (ADR 33).
//
// Only the leader writes a table, and it replicates the differences. Gateways read it. Besides numbers and clients, a table has the
// holds: offsets from which a lane is not served. If a whole partition is held, the gateway removes the records from the broker's
// response.
//
// A member gets a number only once its client can know it; see [Refresh]. Most libraries read Metadata on demand. franz-go is given 3 s
// from its join, and an unknown library 6 s from the rise of its partition count. Until then the partition is not divided further.
//
// A dead-letter topic has a table with only blank numbers, for the producers on the members' hosts. The leader finds such topics in
// Kafka's list of topics, at most every five seconds.
package lane
