// Package summary remembers at which offsets each virtual partition has records, beyond the time for which Kafka keeps them.
//
// A consumer of a view stays at the offset behind its last record, and retention may pass that offset although the consumer has read
// everything. A [Summary] of the log tells that case from a loss. Its size is bounded, so it may answer [Unknown]; it never answers
// wrongly. An [Image] holds the summaries of a cluster of daemons and is replicated as a whole.
//
// The package holds no goroutine, clock or I/O.
package summary
