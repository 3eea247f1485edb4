// Package tasks has the tasks of a streams group (KIP-1071), sets of them by role, and the assignor. It is pure.
//
// [Assign] computes the members' targets. The group then reconciles each member with its target. While a target has warm-up tasks,
// the group calls [Progress.Observe] and [WarmedUp] at each heartbeat of their member, and Assign again if that is true.
package tasks
