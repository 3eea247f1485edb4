// Package relay lets every daemon serve every group: clients' requests are forwarded to the Raft leader, and clients cannot tell which node
// leads.
//
// Each node has a [Router], which routes the requests of its clients, and a [Server], which receives the requests of the other nodes'
// routers while this node leads.
//
// # Links
//
// The leader connects to every other member (package peer, kind Relay), so a link reaches every node that Raft reaches. There is one link
// to each, on which all requests are pipelined. All numbers are big-endian.
//
//	greeting  (leader)   version 1, term 8
//	welcome   (follower) version 1, status 1: 0 accepted, 1 version not known, 2 a newer term is known
//
// Then frames go both ways, each the length of its remainder 4, a kind 1, and
//
//	request  1 (follower) stream 8, sequence 8, api key 2, version 2, broker id of the port 4, length of the client id 2,
//	                      of the host 1, of the principal 2, these three, body
//	response 2 (leader)   sequence 8, outcome 1, body
//	gone     3 (follower) stream 8: the client has closed its connection
//	alive    4 (both)     empty: a keepalive of an idle link
//	over     5 (leader)   empty: the term is over
//	query    6 (follower) sequence 8, path and query string of an HTTP request that only the leader can serve
//
// A stream is one client connection, and a sequence identifies one request of the link. The broker id is -1 for the bootstrap port. The
// principal is reserved and empty. Bodies are those of Kafka's requests and responses, without headers. The outcomes are 0 answered, 1
// declined and untouched (the request has had no effect and never will), 2 declined with an unknown effect, and 3 no response: close the
// client's connection. The body of a query's response is the HTTP status 2, and JSON.
//
// # Guarantees
//
//   - The requests of one client connection take effect in their order; different connections do not wait for one another,
//     except that the commits of one member take effect in the order in which they reach the leader.
//   - A request takes effect in the term for which it was sent, or not at all.
//   - A request whose leader is lost is sent again if it had no effect, or if repeating it is harmless. Others get
//     Kafka's retriable code.
//   - A request that finds no leader waits for one, up to a bound. On an isolated node it is refused at once.
package relay
