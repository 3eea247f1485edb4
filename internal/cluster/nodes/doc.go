// Package nodes is the replicated metadata of a cluster's daemons: the members, their client addresses, their group settings, and which
// daemon is advertised for each broker id (the placement).
//
// An [Image] is replicated as a whole: each change is a record with the next image. The package computes that image from the leader's
// observations; it has no goroutine, clock or I/O.
package nodes
