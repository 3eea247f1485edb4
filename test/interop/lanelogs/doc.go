// Package lanelogs tests groups on a real Apache Kafka whose logs change: retention, elections, compaction, transactions, and topics that
// grow or are recreated. TestTable compares topics, views, lanes and workers with a plain consumer on Kafka itself. The other tests put
// unmodified clients of many libraries on lanes. `make interop SUITE=lane-logs` runs it; -daemon names another binary than one built from the
// source.
package lanelogs
