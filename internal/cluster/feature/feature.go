// Package feature has the version of each feature that the daemon's wiring still names.
package feature

import "github.com/coordinatord/coordinatord/internal/cluster/version"

// The versions that introduced the features.
const (
	Positions, Lanes, Lanes2, Parks, Streams, Gate = version.V1, version.V1, version.V1, version.V1, version.V1, version.V1
	NoMerge                                        = version.V2
)
