// Package clients finds out who is at the other end of a connection: which client library, and whether a consumer or a producer. It is the
// only package whose code names client libraries. Its table, in libraries.go, gives each special case a trait and a reason.
//
// A [Conn] has the observations of one connection. The [Registry] keeps those of all connections for a while, by client id and host, and
// the leader asks for them before it gives a member a lane.
//
// # Who is shown lanes
//
// The lane table of a topic lists the clients that are shown its lanes: the scope. A producer may have the client id of a consumer, so in
// a narrow scope a request must also look like a consumer's. If a member then misses its lanes, the leader widens its reach.
//
// A dead-letter topic is shown with blank numbers to all that may be producers beside the members (dead_letters.go).
//
// # How a member learns of its lanes
//
// A member must read Metadata before it hands a new lane number to its application. Most libraries do so on demand. librdkafka does so
// only as the leader of its group, so the gateway makes it the leader of a group of one. With the consumer protocol it does so only for an
// unknown topic id, so its assignment also names a decoy: a topic that does not exist, for which Metadata returns the real one.
//
// A classic franz-go member leads a group of one that subscribes to the decoy "(member of) GROUP". It then names that topic in each
// Metadata request, which tells it from a producer at any broker.
package clients
