// Package migrate carries committed offsets between the daemon and Kafka's own group coordinator: it reads the offsets that a new group
// adopts, and mirrors the daemon's offsets to Kafka. ADR 21 says how the mirror recognizes a group that is in use on Kafka.
package migrate
