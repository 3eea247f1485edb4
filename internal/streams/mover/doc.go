// Package mover moves the state of a Kafka Streams application to more tasks, or fewer.
//
// An application keeps its state in changelogs, topics of its own with as many partitions as it has tasks. The package decides, for each
// internal topic as a whole, which part of its keys selects the task, and refuses where it has neither proof nor the operator's
// declaration. It takes topics and sizes from the topology of a streams group, and otherwise from names and counts. One writer copies
// the records and reads them back, for each destination:
//
//   - [Prepare] and [Plan.Copy] copy a stopped application to another id, and commit the new offsets last. The old id stays as it is.
//   - [Application.Plan] and [Scaling.Run] grow the changelogs of an application that may run, copy in transactions, and delete the
//     originals. They also make a backup.
//   - [Application.PlanUndo] and [Undo.Run] take a stopped application back to its real partitions, with its present state or that of
//     the backup. [Application.PlanExport] grows its inputs instead.
//
// The packages below it know nothing of a move: logread and logwrite carry records, layout and taskmeta have the formats of Kafka Streams,
// evidence compares stores with inputs, storekey asks the user's program for record keys, and journal has the stored progress.
package mover
