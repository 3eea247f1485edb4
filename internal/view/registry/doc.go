// Package registry keeps the views of a cluster of daemons (package view). Every node reads them from the Raft log, and changes them
// through the leader.
//
// A view exists only in the daemons. A Metadata request for it at a daemon that lacks it could make Kafka create a topic of that name, so a
// change returns only when every reachable daemon has applied it.
package registry
