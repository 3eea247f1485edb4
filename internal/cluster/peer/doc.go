// Package peer is the port on which the daemons talk to each other: one listener that carries Raft's streams, relayed client requests,
// and the operator's commands.
//
// Every connection begins with a handshake in which both sides identify themselves, so that a wrong address in a configuration causes
// one clear log line instead of a malformed cluster. All numbers are big-endian.
//
//	hello    magic "CDPR" 4, lowest version 1, highest version 1, kind 1, flags 1 (0), shard 2, sender's node id 8,
//	         node id that it expects 8 (0: any), length of the cluster name 1, cluster name
//	welcome  magic "CDPR" 4, version 1, status 1, node id 8, length of the cluster name 1, length of the reason 2,
//	         cluster name, reason
//
// The versions are those of package version, and the welcome has the highest that both sides speak.
// The cluster name is Kafka's cluster.id, or empty while that is unknown. A status other than 0 is a refusal with a reason, after
// which the connection is closed. No length from an unauthenticated peer sizes an allocation: both strings fit into fixed buffers.
//
// With TLS the handshake runs inside it: both sides present a certificate of the same CA before anything else is read. The CA may also
// have signed client certificates, so the accepting side checks that the certificate names a member ([Names]).
package peer
