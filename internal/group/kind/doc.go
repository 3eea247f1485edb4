// Package kind holds the Raft leader's state that all kinds of group share. A kind is a group type: classic, consumer (KIP-848), streams
// (KIP-1071) or range. The package imports none of them.
//
//   - [Kind] is the interface that each of them implements.
//   - [LeaderState] has the clock, the deadlines and the pending proposals of one term.
//   - [LaneState] has the lane tables, probes and releases, and resolves the lane mode of a group.
//   - [Group] is the part of a loaded group that survives a change of kind. It points to both.
//
// All of this is volatile. The committed, replicated state is in package image.
package kind
