// Package producers tests producers that share a client id and a host with members of a group with lanes, on a real Kafka. It also tests
// that lanes wait for the upgrade of all daemons. make interop SUITE=lane-producers runs it.
package producers
