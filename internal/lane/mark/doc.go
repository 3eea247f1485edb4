// Package mark is the fence of lanes: a client may fetch or commit only those offsets of a lane that the daemon has handed out. It is pure.
//
// Suppose that a member is granted a lane at the stored offset 500, and is served its records up to 620. Its mark is then 620. It may commit
// 620, seek back to 400, or seek past a bad record to 531. If it seeks to the log end at 2,000, that fetch gets no records, and a commit of
// 2,000 is not stored. So the partition can go back to its former owner from the stored offsets, and nothing is lost.
//
// A Fetch names no group, and any daemon may serve it. The work is therefore divided:
//
//  1. Each daemon has a [Ledger], which knows no group. It has a [Track] for each connection and lane.
//  2. The Raft leader has a [Book], with the mark of each lane of each group. A mark begins at the lane's stored offset.
//  3. A connection that begins a lane, or seeks forward, sends the leader a [Claim]. Once that is admitted, it goes on without asking.
//  4. The daemons report each [Run] of offsets that they serve. It raises the marks that it continues, of the members that the reader may be.
//  5. Before the leader refuses a claim or a commit, it asks all daemons for their latest runs, and searches the [Gap] for records.
//  6. If the offset is still above the mark and no run can be missing, the member has skipped records: that is a [Breach]. Otherwise the
//     mark is lost, and the lane is granted again at its stored offset.
//
// The invariants are:
//
//   - A lane's stored offset passes a record only if an unbroken series of runs has led there from the stored offset.
//   - Marks and runs are not replicated. To lose one can repeat uncommitted records, but cannot lose a record or cause a breach.
//   - A run may be reported late, or twice. It is reported before the offset that it leads to is refused, or else the mark is in doubt.
//   - A reader that is not the member can raise its mark, if it has the same client id and host. It ends no lanes as long as the member
//     reads too.
package mark
