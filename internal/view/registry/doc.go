// Package registry keeps the views of a cluster of daemons (package view): every node has them from the log, and any node changes
// them through the one that leads.
//
// A view exists in the daemons alone. A client that asks a daemon for a name that this daemon does not know yet could make Kafka create a
// topic of that name; so a change returns only when every daemon that answers has it.
package registry
