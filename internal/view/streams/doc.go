// Package streams copies the state of a Kafka Streams application to another id, under which it has more tasks, or fewer.
//
// An application keeps its state in changelogs, topics of its own with as many partitions as it has tasks. It does not start on a topic of
// another size under its old id. So the state is copied, and the old application stays as it is: the operator can go back to it.
//
// [Prepare] decides, for each internal topic as a whole, which part of its keys selects the task, and refuses where it has neither proof
// nor the operator's declaration. It takes topics and sizes from the topology of a streams group, and otherwise from names and counts.
// [Plan.Copy] writes the copies, reads them back, and commits the new offsets last.
package streams
