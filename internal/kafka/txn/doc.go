// Package txn follows the Kafka transactions in which clients commit offsets (ADR 23).
//
// A [Tracker] verifies that a transaction is open before its offsets are staged, reads the markers in __consumer_offsets, and asks
// the transaction coordinator when no marker comes. It stores nothing: a new leader starts from the staged transactions of its image.
// [Brokers] puts the tracker's questions to a real cluster.
package txn
