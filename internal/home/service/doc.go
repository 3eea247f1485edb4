// Package service runs one daemon's part in the homes of groups. A group's home is the coordinator that runs it: Kafka or the daemon.
//
// The service owns the leader's driver of hand-overs (package homes) and the mirror of offsets (package migrate). It tells the gateway
// where to send a group's requests, from this node's replica, so that routing needs no leader. For a hand-over it asks all daemons which
// members they have seen, and where those began to read.
//
// A replica may be stale after the daemon's start, a freeze, or 3 s without a leader. If the daemon has a leader, it passes nothing on to
// Kafka until it has caught up. Otherwise, of the groups that the daemons take, it passes on only those whose members it still sees
// running on Kafka.
package service
