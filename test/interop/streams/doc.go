// Package streams runs unmodified Kafka Streams applications on views and in streams groups, beside a
// real Kafka: `make demo-streams` and `make interop SUITE=streams`.
package streams
