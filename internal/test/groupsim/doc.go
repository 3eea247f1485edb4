// Package groupsim is a seeded simulation of the consumer protocol (KIP-848). One group has consumer-protocol, classic and range
// members that come and go, so that it is converted among all three kinds, while answers are lost, proposals fail and leaders change.
//
// The oracle (oracle.go) judges by what the clients do and hear. Offsets and processing are the subject of package sim.
package groupsim
