// Package habits has one table of application habits. Each runs on plain Kafka and, at the same time, on lanes, where it must not lose,
// reorder, repeat or stall more. See docs/internals/testing.md.
package habits
