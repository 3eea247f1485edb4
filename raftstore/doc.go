// Package raftstore is a replicated log of opaque commands: hashicorp/raft over a log store, with snapshots, leadership events, and a
// materialised copy of the state machine's state, which is written to bbolt in the background.
//
// The state machine implements [Handler]. Commands that are proposed while an earlier batch is being written form the next Raft entry
// (group commit). The store never parses a command.
//
// # On disk
//
//	<dir>/lock                    held by the process that has the directory open (flock)
//	<dir>/meta                    format version, node id, Kafka's cluster.id, log store: JSON, replaced in one step
//	<dir>/raft/<shard>/segments/  the log; Open converts a "log.db" or "wal/" of an earlier release (convert.go)
//	<dir>/raft/<shard>/stable.db  Raft's term and vote
//	<dir>/raft/<shard>/snapshots/ the newest two snapshots
//	<dir>/raft/<shard>/state.db   the materialised copy: a value per key, and the position in the log that they stand for
//
// All data is synced before it counts, and carries a checksum. A failed write or sync ends the process ([Config.Fatal]), since the
// contents of the disk are unknown afterwards.
//
// # Restart
//
// Open loads the materialised copy, or the newest snapshot if the copy is older or damaged. The copy is offered to Raft as a snapshot, so
// its entries are neither read nor applied again. If no intact copy reaches the start of the log, or the log ends before a copy does,
// Open fails: acknowledged entries are missing, and an operator must know. The process may crash between any two steps: a snapshot left
// by an unfinished installation is newer than the copy and wins, and the log that it should have replaced is removed.
//
// # Outcomes of a proposal
//
// [Handler.Apply] with a ref: the command is committed, on the disks of a majority, and in order. [Handler.Failed] with unknown false: it
// was never in the log and never will be. With unknown true it may be committed, now or later; Apply then comes without a ref.
package raftstore
