// Package classic is the state machine of groups of Kafka's classic protocol (KIP-62, KIP-345, KIP-394), in which one member, the
// group leader, assigns.
//
// A [Group] runs ahead of the image while a rebalance is prepared, and adopts the image's state once a GroupMeta is committed. While
// such a record is in flight, joins, leaves and deadlines wait; heartbeats and commits do not.
//
// Behaviour follows Apache Kafka 4.x. One deviation, on purpose: a generation is committed before JoinGroup is answered, so that
// a generation number is never handed out twice (test/interop/differential/divergences.md).
//
// To read the package: group.go, join.go, rebalance.go, sync.go, then outcome.go (the handling of committed and failed records). The
// scripts in ../testdata are the protocol by example. Package group is the only caller.
package classic
