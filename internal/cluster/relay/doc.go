// Package relay lets every daemon serve every group: requests of clients go to the node that leads, and no client notices
// which one that is.
//
// Each node has a [Router], through which the requests of its clients go, and a [Server], which takes what the routers of
// the other nodes pass on while this node leads.
//
// # Links
//
// The leader connects to every other member (package peer, kind Relay): whom its log reaches, its link reaches too. There is
// one link to each, on which everything is pipelined. All numbers are big-endian.
//
//	greeting  (leader)   version 1, term 8
//	welcome   (follower) version 1, status 1: 0 taken, 1 version not known, 2 a newer term is known
//
// Then frames go both ways, each a length of what follows it 4, a kind 1, and
//
//	request 1 (follower) stream 8, sequence 8, api key 2, version 2, broker id of the port 4, length of the client id 2,
//	                     of the host 1, of the principal 2, these three, body
//	answer  2 (leader)   sequence 8, outcome 1, body
//	gone    3 (follower) stream 8: the client has closed its connection
//	alive   4 (both)     nothing: sent when nothing else has been for a while
//	over    5 (leader)   nothing: the term is over
//	view    6 (follower) sequence 8, path and query of an HTTP view that only the leader can answer
//
// A stream is one connection of a client, a sequence names one request of the link. The broker id is -1 for the bootstrap
// port. The principal is empty: nobody knows one yet. Bodies are those of Kafka's requests and responses, without headers.
// Outcomes are 0 answered, 1 declined, untouched: the request has had no effect and never will, 2 declined: nobody knows,
// 3 there is no answer: the client's connection is to be closed. The body of an answered view is HTTP's status 2, and JSON.
//
// # What holds
//
//   - The requests of one client connection take effect in their order; different connections do not wait for one another.
//   - A request takes effect in the term for which it was sent, or not at all.
//   - A request whose leader is lost is sent again if it had no effect, or if a client could not see it twice. Others get
//     Kafka's retriable code.
//   - A request that finds no leader waits for one, up to a bound. On an isolated node it is refused at once.
package relay
