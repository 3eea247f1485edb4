// Package gateway is the proxy between clients and the real brokers. It has one listener for each broker id and one for bootstrap,
// opens one broker connection for each client connection, and rewrites every response that carries a broker's address.
//
// [Server] moves the bytes, driven by the loop of package wire. [Directory] builds responses from the cluster metadata that package
// internal/kafka caches. The table in apis.go defines the handling of each API key, and each key's code is in api_<name>.go. The table
// in clients.go has the differences between client libraries.
//
// # When brokers fail
//
// The group APIs, which the daemon serves itself, need no broker, so a client's connection outlives its broker. Other requests get:
//
//   - ApiVersions: the broker's last known versions.
//   - While another broker is up: that broker's response. It is the connection's fallback until the port's own broker can be dialled
//     again, has the same Metadata, and rejects requests for a leader with Kafka's own errors. Requests about one broker
//     alone (its log directories, its configuration) close the connection.
//   - While no broker is up: Metadata from the cache, if the request names topics and all of them are cached; for Produce, Fetch,
//     ListOffsets and OffsetForLeaderEpoch, NOT_LEADER_OR_FOLLOWER on each partition; for transactions,
//     COORDINATOR_LOAD_IN_PROGRESS. Any other request closes the connection, and clients keep their metadata.
//   - Requests in flight when the broker died: the connection is closed, as their outcome is unknown. The same holds after a Produce
//     with acks=0.
//   - For a client that had logged in to the broker: group requests continue, and anything else closes the connection, because only
//     the client can log in again.
package gateway
