// Package scale tests `coordinatord streams scale` with unmodified Kafka Streams applications beside a real Kafka: `make interop SUITE=scale`.
//
// All rows write the same rounds of input. The same application processes them on plain Kafka, and a row must commit exactly those
// results. A row that fails keeps the logs of its instances, commands and daemons, and names their directory.
package scale
