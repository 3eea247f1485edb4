// Package nodes is what the daemons of a cluster agree on about themselves: who is there, where clients reach each, the group
// settings that it runs with, and which daemon's address clients are told for each broker id (the placement).
//
// An [Image] is replicated as a whole: each change is a record with the next one. The package decides what the next one is,
// from what the leader sees; it holds no goroutine, clock or I/O.
package nodes
