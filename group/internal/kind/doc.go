// Package kind holds the leader's state that all kinds of group share: the interface [Kind], the leader state [Reign] with its clock,
// deadlines and pending proposals, and the part of a [Group] that survives a change of kind. It imports no kind.
//
// The group packages export several of these names by embedding, so the names cannot change. In standard terms:
//
//	kind                    group type: classic, consumer (KIP-848), streams (KIP-1071) or range
//	image                   the committed, replicated state
//	Reign                   the state of the Raft leader during one term
//	Begin, Retire, Resign   activate, deactivate, leadership lost
//	Legacy                  the state handed over in a conversion between group types
//	Roster                  the member set
//	Ticket                  a pending member (KIP-394)
//	Flight, Landed          a proposal in flight, and its commit
//	parked                  delayed: the response waits for a rebalance or a proposal
//	staged                  pending transactional offsets
package kind
