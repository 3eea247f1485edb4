// Package handover is the pure state machine that hands a group over between Kafka's coordinator and the daemon (ADR 37).
//
// Only a [home.Record] is replicated. A [Machine] derives each action from that and from fresh observations, so a new leader starts with a
// zero machine at any point.
package handover
