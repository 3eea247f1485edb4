// Package streams is the state machine of streams groups (KIP-1071), whose members are the threads of a Kafka Streams application.
//
// It works like package consumer, on a [kind.WorkingCopy], with tasks in place of partitions. The first member brings the topology, which
// is resolved against the topics of the image (plan.go). The group epoch grows with each change on which assignment depends. A heartbeat
// then computes the targets (target.go), and each member moves towards its own with its own heartbeats (reconcile.go).
package streams
