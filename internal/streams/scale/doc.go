// Package scale is the pure model of a Kafka Streams application that is scaled in place: its replicated record, the changes of its
// phase, and the marks by which leader epochs name a factor.
//
// # The pause
//
// The application's group reads the record at each heartbeat. During a pause, members stay in the group without active tasks, so the
// pause outlasts elections and has no time limit. The group is never drained while a transaction has pending offsets.
//
// With the streams protocol, the future owners hold the stateful tasks as warm-ups, and so follow the changelogs. The group is drained
// when no member has an active task, except static members that are away. To resume, the warm-ups become active in a new epoch.
//
// With the classic protocol, the coordinator stores a generation with empty assignments and no group leader. The group is drained when
// each member has joined without partitions. It resumes by a rebalance, in which a decoy topic makes the group leader refresh its
// metadata first. An assignment with other partition counts is rejected.
//
// # Later changes
//
//   - A release that adds something risky waits until the command has checked it (release.go).
//   - A new source topic pauses the group until the Raft leader has added it to the record.
//   - In a record with kept sub-topologies, a new topic gets the tasks of its sub-topology (package parts). The broker serves a kept
//     input of factor 1, which may grow or be recreated as on Kafka.
//   - A new repartition topic is created with a partition for each task, and the broker serves it. The next scaling records the factor at
//     which it was created, and divides it only by the remaining factor. After a reset, a repartition topic leaves the record.
//   - An input that has grown or was recreated pauses the group until the Raft leader has changed the record. Growth sends keys to other
//     tasks, so all tasks first run up to an end offset that the record has for each real partition. A second pause renumbers the
//     offsets.
//   - Each TxnOffsetCommit asks Kafka about its inputs, for up to 250 ms, and is refused if one has grown or was recreated. Without
//     transactions, results can be wrong until the pause.
//
// # Offsets
//
// Offsets are stored under the input's own topic id, by virtual partition. They advance, and count as lag, like those of a view. Clients
// outside the application see real partitions in OffsetFetch and in descriptions, each with the lowest offset of its tasks. Their resets
// and deletions apply to all these tasks. From the cutover to the end of a scaling, commits and deletions are refused as for a group in
// use, and no offset expires.
package scale
