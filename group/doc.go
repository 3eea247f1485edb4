// Package group is the group coordinator as a pure state machine: events go in, effects come out, and committed records are applied.
//
// The machine has two halves. Step decides: it runs on the leader only, touches only volatile state (joins in progress,
// deadlines, parked requests) and returns what is to be answered and what is to be replicated. Apply remembers: it runs
// on every node, in log order, is total and deterministic, and reads nothing but the record and the image.
//
// The package has no goroutine, channel, clock, randomness or I/O, and never lets the order of a map be seen. Time and
// fresh ids are inputs; waiting clients are [event.ReqID] values; timers are deadlines ([Machine.NextDeadline]).
//
//	group                 the machine: dispatch, what is the same for all kinds, and the door between kinds
//	group/classic         one kind: Kafka's classic protocol
//	group/ranges          one kind: range groups
//	group/internal/kind   the interface Kind, clock, deadlines, flights
//	group/event           events, results, notices
//	group/image           records, Apply, their bytes
//
// A group is awake on the leader while there is something to know that its image does not say. At most one record that changes
// its structure is in flight. A record that was reported as failed may still be committed: its sequence makes whatever was decided
// on an older image stale, and the next decision is taken from the image as it then is.
//
// To read the package: machine.go, become.go, members.go, land.go; invariants.go says what always holds. The scripts in testdata are
// the protocol by example.
package group
