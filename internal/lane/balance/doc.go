// Package balance divides the pieces of partitions among the members of a group by their work (ADR 36). It is pure: time is an input.
//
// For example, three members hold a partition each, and one partition gets 1,500 records. The commits of its owner show 50 records a
// second, so it would need 30 s while two members are idle. Three members need 10 s, and a rebalance costs about 3 s. So the balancer
// halves the partition until each can have a third of the records.
//
// [Balancer.Step] takes these steps about once a second:
//
//  1. It measures each member from commit to commit: its rate, and whether it is behind (member.go). A [Log] knows how a partition grows,
//     and by its [Profile] how the records are spread over the keys.
//  2. It checks its last split, and has it undone if the records wait no less than before (check.go).
//  3. It ends the heat of partitions for which one member is enough again, so that the caller merges them (cool.go).
//  4. It divides the pieces on trial (divide.go), and adopts the result if that gains much more than a rebalance costs (decide.go), or
//     narrows down a slow key (search.go).
//
// The invariants are:
//
//   - All figures are estimates. A wrong one costs time or a rebalance, never a record: the caller hands pieces over as for any other target.
//   - Records that wait for a commit are no backlog, unless the lane's own last commit has left more of them than it has covered.
//   - A member that hangs or does not poll neither gets pieces nor is asked for any.
//   - Only the Raft leader computes, so floating point need not round alike on all daemons.
package balance
