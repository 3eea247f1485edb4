// Package stuck tests parked keys on a real Kafka, with unmodified client libraries whose applications fail on one record.
// See docs/internals/testing.md.
package stuck
