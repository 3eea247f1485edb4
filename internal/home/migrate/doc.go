// Package migrate carries committed offsets between the daemon and Kafka's own group coordinator: on command ([Copier]), when a
// group is new ([Bridge]), and continuously ([Mirror]). ADR 21 says how the mirror recognizes a group that is in use on Kafka.
package migrate
