// Package daemon wires up one coordinatord process: the metadata cache and the gateway in front, the coordinator loop and its
// replicated log behind, and the operator's HTTP API. It starts the components in dependency order and stops them in reverse.
package daemon
