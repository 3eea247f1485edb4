// Package lanes lets the plain members of a range group hold parts of partitions (ADR 33). It is pure, like all of package group. It reads
// [kind.Group] directly, and knows its range group only as a [Host].
//
// # Parts
//
// Each part has its own state, and uses those that are listed before it. Besides, the watchdog is told which partitions are merging.
//
//   - The [Watcher] keeps the results of the lookups that find the next record of each lane once a second, and advances quiet lanes.
//   - The [Watchdog] keeps the findings that limit splits and merges (ADR 35). It puts a group on trial at its split, and trusts it once its
//     commits pass records of other lanes. A merged partition stays watched until its owner has gone on from the offset of the merge.
//   - The merger makes partitions whole, in the phases of merge.go. Lanes that are switched off, or return to Kafka, are levelled first: held
//     at the foremost one until the slowest arrives.
//   - The [Planner] divides the partitions among the members, and asks for the numbers and holds that this needs.
//
// For a new target assignment the group calls [Planner.Prepare] and [Planner.Plan]. To move towards it, the group calls
// [Planner.BeginReconcile], [Planner.ReconcilePartition] for each split partition, and [Planner.FinishReconcile]. The group itself
// grants, revokes and stores commits. use.go says whether a group of any kind needs lanes.
//
// # Terms
//
// The cut of a partition is its division into lanes. A topic set is the topics that have the same subscribers. A co-partitioned set is the
// partitions of such topics that have the same cut and the same owners. A hold is an offset at which the gateways stop serving a lane.
//
// # Rules
//
// Progress is stored by slot, never by lane number. A lane is granted once every reachable daemon has applied the table with its number, and
// the member's client can have that number in its Metadata (refresh.go). A member that still misses it is made to rejoin (scope.go).
//
// A first split needs fit members and a fit log (split_check.go, placement.go), and then challenges the application
// (challenge.go). A parked slot is a lane without an owner (park.go), and a running probe overrides the division (probe.go).
// The lanes of a member that reads fewer than it holds take turns (turns.go).
//
// Each topic is divided among all members by itself, since any topic may be the only busy one. Topics with the same partition count get
// the same cut: always with the range assignor, and otherwise where that leaves no member without work.
//
// A commit during a fall-back cancels it. The stored switch says whether an operator has waived the levelling of lanes that are off.
package lanes
