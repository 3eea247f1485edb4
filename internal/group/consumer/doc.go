// Package consumer is the state machine of groups of the consumer protocol (KIP-848), which may have classic members too.
//
// The group epoch grows with each change on which assignment depends. A heartbeat then computes the targets (target.go), and each member
// moves towards its own target with its own heartbeats (reconcile.go). Decisions are made at once, on a working copy that runs ahead of the
// image; their responses wait for the record that stores them ([kind.WorkingCopy]).
package consumer
