// Package streams is the state machine of streams groups (KIP-1071), whose members are the threads of a Kafka Streams application.
//
// It works like package consumer, on a [kind.WorkingCopy], with tasks in place of partitions. The first member brings the topology, which
// is resolved against the topics of the image (plan.go). The group epoch grows with each change on which assignment depends. A heartbeat
// then computes the targets (target.go), and each member moves towards its own with its own heartbeats (reconcile.go).
//
// The image may lag behind Kafka. So a join, and each heartbeat of a group that is not ready, first has the resolver ask Kafka for all
// topics of the topology. The group revokes all tasks, or sends a status about topics, only if the image agrees with that answer.
//
// The response lists missing internal topics in a tagged field. The gateway removes the field, and creates the topics on the client's own
// connection.
//
// Members report how far they have restored each task. While there are warm-up tasks, the leader also looks up the ends of the changelogs
// once a second. Neither is stored. ADR 25 has the reasons, and package scale describes the group of a scaled application.
package streams
