// Package admin is the RPC protocol between daemons, and between the operator's commands and daemons, over the peer port's admin
// connections. It carries the bootstrap status, the daemons' announcements and reports, membership changes, and changes of views.
//
// A request or response is a length of 4 bytes, big-endian, at most 1 MiB, and that many bytes of JSON. A connection carries any number
// of requests, one after another. Any node forwards the requests that only the leader can serve.
package admin
