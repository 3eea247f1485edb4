// Package classic decides for groups of Kafka's classic protocol (KIP-62, KIP-345, KIP-394), in which one member assigns.
//
// A [Group] runs ahead of the image while a rebalance is prepared, and takes over from the image what a committed GroupMeta
// decided. While such a record is in flight, joins, leaves and deadlines wait; heartbeats and commits do not.
//
// Behaviour follows Apache Kafka 4.x. One deviation, on purpose: a generation is committed before JoinGroup is answered, so that
// a generation number is never handed out twice (docs/divergences.md).
//
// To read the package: group.go, join.go, rebalance.go, sync.go, then land.go (what a committed or failed record leads to). The
// scripts in ../testdata are the protocol by example. Package group is the only caller.
package classic
