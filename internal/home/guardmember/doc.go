// Package guardmember keeps one member in Kafka's group of the same name while a group runs on the daemon. This guard member holds all
// partitions, so Kafka gives none to a consumer that joins there, and refuses resets and deletions.
//
// It keeps a reader of its topics waiting, while its heartbeats keep its session: a classic guard member leads the group and assigns it
// nothing, and one with the consumer protocol (KIP-848) or the streams protocol (KIP-1071) acknowledges no revocation. Kafka accepts its
// commits meanwhile. Members of other topics get their partitions; see visitors.go. Kafka admits a newcomer only beside members of its own
// kind; dialect.go has those kinds.
//
// All state of a session can be read back from Kafka, so none is replicated.
package guardmember
