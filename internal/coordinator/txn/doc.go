// Package txn follows the Kafka transactions in which clients commit offsets (ADR 23).
//
// The transaction coordinator knows how a transaction ended until the producer's next one begins. On every daemon a [Gate] holds
// EndTxn and InitProducerId until that outcome is replicated. On the leader a [Tracker] verifies that a transaction is open before
// its offsets are staged, and asks for the outcome: when a gate, a marker in __consumer_offsets or a timer prompts it.
// Neither stores anything. [Brokers] puts their questions to a real cluster.
package txn
