// Package gateway is the proxy between clients and the real brokers. It has one listener for each broker id and one for bootstrap,
// opens one broker connection for each client connection, and rewrites every response that carries a broker's address.
//
// [Server] moves the bytes, driven by the loop of package wire. [Directory] builds responses from the cluster metadata that package
// internal/kafka caches. The table in apis.go defines the handling of each API key.
//
// # Features
//
// This package has the listeners, logins, ACLs, broker connections and addresses. Each feature is a package under internal/gateway that
// owns its state and declares the methods that it needs of a connection. None imports this package; features.go connects them.
//
//   - clients: the table of client libraries, and who is shown lanes.
//   - partitions: the metadata, offsets and leader epochs of views, lanes and scaled inputs.
//   - produce: records that are sent to a lane's number.
//   - admin: configs, and the creation and deletion of topics and records.
//   - groups: the routing of group requests to the daemon or to Kafka.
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
