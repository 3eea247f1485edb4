// Package kind holds the leader's state that all kinds of group share: the interface [Kind], the leader state [Reign] with its clock,
// deadlines and pending proposals, and the part of a [Group] that survives a change of kind. It imports no kind.
package kind
