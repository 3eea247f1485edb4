// Package ranges decides for range groups: groups with a member that knows key ranges. The coordinator assigns, by ranges of slots,
// and each member rebalances alone. Who holds what and how far each slot is processed is durable, in package image.
//
// To read the package: group.go, whose Proceed drives everything. Requests wait in join.go, sync.go and leave.go until compose.go
// makes one record of them, and land.go answers them. plan.go computes the target, reconcile.go what follows from it for each
// member, handover.go how a partition passes to a plain member. begin.go and end.go make the records that convert a group.
// Package group is the only caller.
package ranges
