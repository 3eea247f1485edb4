// Package groupsim is a seeded simulation of the protocols with member epochs, in which answers are lost, proposals fail and leaders change.
//
// With [Consumers] (KIP-848), one group has consumer-protocol, classic and range members that come and go, so that it is converted among
// all three kinds. With [Streams] (KIP-1071, the files streams_*.go), it has the threads of a Kafka Streams application.
//
// The oracles judge by what the clients do and hear. Offsets are checked in positions.go; logs and processing are the subject of package sim.
package groupsim
