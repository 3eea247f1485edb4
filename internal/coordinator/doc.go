// Package coordinator is the sole owner of the group state machine: a loop with one inbox, one timer and the parked responses. It
// connects the clients' requests (package protocol), the replicated log (package raftstore, seen through [Log]) and the machine
// (package group). Only here do the clock, ids, logging and metrics meet the pure core.
package coordinator
