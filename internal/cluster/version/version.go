// Package version numbers what the daemons of a cluster must all understand: the records of the log, and the messages between daemons.
//
// Each daemon announces [Current]. The version of the cluster is the lowest one among its members, so it rises when the last daemon of a
// rolling upgrade has started. A daemon exits at a record that it does not know, and therefore a release writes its new records only
// once the cluster has reached that release's version.
//
// A release works with daemons from [Minimum] on, and checks nothing that they all have. It exchanges no Raft messages with an older one.
package version

// A Version is that of one daemon or of a cluster. The numbers are stored in the log and sent in handshakes, and never change.
type Version uint8

// The versions. All that a release adds shares one of them; the first new record after a release adds the next.
const (
	// TooOld stands for all releases before v0.5.0.
	TooOld Version = iota
	// V1 is v0.5.0.
	V1
	// V2 has the records from kind 56 on.
	V2
)

// The versions with which this release forms a cluster.
const (
	Minimum = V1
	Current = V2
)
