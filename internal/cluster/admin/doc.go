// Package admin is what nodes ask one another and what the operator's commands ask them, over the peer port's admin
// connections: the standing of a directory at the first start, what a daemon says of itself, the members of the cluster, and changes of them.
//
// A request and its answer are a length of 4 bytes, big-endian, at most 1 MiB, and that many bytes of JSON. A connection
// carries any number of requests, one after another. What only the leader can do, any node passes on to it.
package admin
