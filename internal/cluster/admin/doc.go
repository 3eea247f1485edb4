// Package admin is the RPC protocol between daemons, and between the operator's commands and daemons, over the peer port's admin
// connections. It has the framing, the forwarding to the leader, and the operations of membership.
//
// It knows no feature. A feature declares each of its operations as an [Op], serves it with [Op.Handle], and calls it with [Op.At],
// [Op.AtLeader] or [AtAll].
//
// A request or response is a length of 4 bytes, big-endian, at most 1 MiB, and that many bytes of JSON. A connection carries any number
// of requests, one after another. Any node forwards the requests that only the leader can serve.
package admin
