// Package cluster is the registry of the daemons that form a cluster. On every node it takes the registry's records out of the log
// and publishes the resulting image. On the leader it also accepts announcements, refuses a daemon with different group settings,
// watches which daemons respond, and decides which daemon is advertised for each broker id.
//
// The registry shares log, materialised copy and snapshots with the groups: [Registry.Handler] wraps the groups' handler. Each
// record is a whole, numbered image, so a repeated or stale record is ignored.
//
// Package nodes is the pure part: the image, its codec and the placement. Package admin carries the requests of daemons and operators.
package cluster
