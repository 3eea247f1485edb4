// Package daemon wires up one coordinatord process: the metadata cache and the gateway in front, the coordinator loop and its
// replicated log behind, and the operator's HTTP API. It starts the components in dependency order and stops them in reverse.
//
// The daemon keeps the configuration, the announcements, and the placement of brokers at daemons. Each feature has a service in its own
// folder, which services.go constructs. A service never imports this package.
package daemon
