// Package balance divides the pieces of partitions among the members of a group by their work (ADR 36). It is pure: time is an input.
//
// A [Log] knows how a partition grows, and by its [Profile] how the records are spread over the slots. A [Balancer] measures each
// member's rate from its commits, and divides anew when that shortens the predicted drain by much more than a rebalance costs.
//
// All figures are estimates. A wrong one costs time or a rebalance, never a record: the caller hands pieces over as for any other target.
// Only the Raft leader computes them, so floating point need not round alike on all daemons.
package balance
