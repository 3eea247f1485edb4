// Package guardmember keeps one member in Kafka's group of the same name while a group runs on the daemon. This guard member holds all
// partitions, so Kafka gives none to a consumer that joins there, and refuses resets and deletions.
//
// It holds off a newcomer by not completing the rebalance, while its heartbeats keep its session: a classic guard member does not rejoin,
// and one with the consumer protocol (KIP-848) acknowledges no revocation. Kafka accepts its commits meanwhile.
//
// All state of a session can be read back from Kafka, so none is replicated.
package guardmember
