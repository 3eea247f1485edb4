// Package lanelogs tests whole groups of unmodified clients on the lanes of a real Apache Kafka whose logs change: retention, elections,
// compaction, transactions, and topics that grow or are recreated. `make interop-lane-logs` runs it; -daemon names another binary than one
// built from the source.
package lanelogs
