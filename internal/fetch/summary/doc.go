// Package summary remembers at which offsets each bucket has records, beyond the time for which Kafka keeps them.
//
// A consumer of a view stays at the offset after its last record, and retention may pass that offset although the consumer has read
// everything. A [Summary] of the log tells that case from a loss. Its size is bounded, so its verdict may be [Unknown]; it is never
// wrong. An [Image] holds the summaries of a cluster of daemons and is replicated as a whole.
//
// The package holds no goroutine, clock or I/O.
package summary
