// Package grouptest runs the group machine for the tests of its packages: a leader and a replica on one log, checked after
// every step.
package grouptest
