// Package group is the group coordinator as a pure state machine: events go in, effects come out, and committed records are applied.
//
// The machine has two halves. Step decides: it runs on the leader only, touches only volatile state (joins in progress, deadlines, delayed
// requests) and returns responses to send and records to replicate. Apply updates the image, which is the replicated state: it runs on
// every node, in log order, is total and deterministic, and reads only the record and the image.
//
// A request is delayed while its response waits for a rebalance or a proposal, like one of Kafka's delayed operations. Only keys are
// parked. A kind is a group type: classic, consumer, streams or range.
//
// The package has no goroutine, channel, clock, randomness or I/O, and does not depend on the iteration order of a map. Time and fresh ids
// are inputs; waiting requests are [event.ReqID] values; timers are deadlines ([Machine.NextDeadline]).
//
//	group                 the machine: dispatch, requests common to all kinds of group, and conversion between kinds
//	internal/group/classic         one kind: Kafka's classic protocol
//	internal/group/consumer        one kind: the consumer protocol (KIP-848)
//	internal/group/streams         one kind: the streams protocol (KIP-1071)
//	internal/group/ranges          one kind: range groups
//	internal/group/kind   the interface Kind, the leader's state, deadlines, pending proposals
//	internal/group/event           events, results, notices
//	internal/group/image           records, Apply, their encoding
//
// A group is loaded on the leader while it has volatile state beyond its image. At most one record that changes its structure is pending. A
// record that was reported as failed may still be committed: its sequence number then makes decisions based on the older image stale, and
// the next decision starts from the current image.
//
// To read the package: machine.go, kinds.go, members.go, outcome.go; invariants.go lists the invariants. The scripts in testdata are the
// protocol by example.
package group
