// Package txn follows the Kafka transactions in which clients commit offsets (ADR 23).
//
// Staged offsets are Kafka's pending transactional offsets, and a verdict is the replicated outcome of a transaction.
//
// The transaction coordinator keeps a transaction's outcome only until the producer's next transaction begins. On every daemon a [Gate]
// holds EndTxn and InitProducerId until that outcome is replicated as a verdict. On the leader a [Tracker] verifies that a transaction is
// open before its offsets are staged, and requests the outcome when a gate, a marker in __consumer_offsets or a timer triggers it. Neither
// stores anything. [Brokers] sends their requests to a real cluster.
package txn
