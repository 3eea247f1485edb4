// Package groups sends each group request to the group's home, which is the daemon or Kafka.
//
// # Groups on Kafka
//
// Each gateway routes a group by its own daemon's replica, without asking the leader (ADR 37). A request for one of Kafka's groups uses
// the client's own broker connection and login, in a version that the broker has. A request that names groups of both homes is divided,
// and lists of groups are merged. Share groups always stay on Kafka (ADR 25). Package internal/home/transit notes the members that Kafka
// accepts, and makes them revoke their partitions for a hand-over.
//
// # Groups on the daemon
//
// Two steps of a heartbeat need the member's login, which only its gateway has. A subscription by regex matches only the topics that the
// member may describe, so the gateway resolves it and adds the result in a tagged field. The coordinator names the missing internal topics
// of a streams group in a tagged field of its response, and the gateway removes that field and creates them.
package groups
