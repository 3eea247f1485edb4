// Package ranges is the state machine of range groups: groups with a member that supports key ranges. The coordinator assigns ranges
// of slots, and each member rebalances on its own. The ownership and the frontier of each partition are durable, in package image.
//
// To read the package, start with group.go, whose Proceed drives everything. Requests wait in join.go, sync.go and leave.go until
// compose.go builds one record from them, and outcome.go answers them once it is committed. plan.go computes the target assignment,
// reconcile.go each member's next step towards it, and handover.go how a partition passes to a plain member. begin.go and end.go build
// the records that convert a group. The files lanes*.go grant lanes and take their commits.
//
// The features have packages of their own under internal/group: lanes, stuck (parked keys and probes), secure (positions without a commit)
// and loads, with their common terms in layout. None imports this package; host.go has all that they may ask of a group.
// Package group is the only caller.
//
// # Records
//
// Package assignment computes the target from the image, and each member learns at its own SyncGroup which ranges to take and to release.
// A change of structure is an [image.RangeUpdate], of which a group has one in flight. A commit is an [image.RangeCommit]. Any number of
// those may be in flight, so they are checked range by range when they are applied.
//
// # Facts from Kafka
//
//   - A commit must not exceed the log end offset. The resolver looks that up on the connection's goroutine, and asks Kafka only if the
//     commit is beyond the end that it knows. If the lookup fails, the group is told that the end is unknown.
//   - When the group needs an offset, such as the start of a partition without a commit, its step returns a lookup. The result comes back
//     as an event. Truncations and retention are reported by the cursor loop.
//   - There is no group leader to watch the subscribed topics, so the daemon watches them.
package ranges
