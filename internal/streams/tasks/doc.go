// Package tasks has the tasks of a streams group (KIP-1071), sets of them by role, and the assignor. It is pure.
//
// [Assign] computes the members' targets. The group then reconciles each member with its target. While a target has warm-up tasks,
// the group asks [WarmedUp] after each report of task offsets, and calls Assign again if that is true.
package tasks
