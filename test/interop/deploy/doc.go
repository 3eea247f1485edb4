// Package deploy has no code of its own. Its tests read the Dockerfile, the compose file, the Prometheus configuration with its
// alarms and the systemd unit with the parsers of those who will, and run their commands as processes, without an engine.
//
// It is a module of its own, so that these parsers are nobody else's dependencies.
package deploy
