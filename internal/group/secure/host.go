package secure

import (
	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Host is everything that a [Keeper] needs of its range group.
type Host interface {
	// Members returns the members in the order of joining. The caller must not change the slice.
	Members() []*lanes.Member
	// Owner returns the member of a worker, or nil.
	Owner(w keyrange.Worker) *lanes.Member
	// Target returns the last target assignment; nil before the first.
	Target() *layout.Plan
	// Adopted returns the target under which ranges may be revoked now.
	Adopted() *layout.Plan
	// Log returns the bounds of a partition's log.
	Log(key layout.Key) layout.Log
	// WantLookup asks for a lookup of a partition now.
	WantLookup(key layout.Key)
	// Lanes returns nil for a group without lanes.
	Lanes() *lanes.Planner
	// WholeFor returns the plain member that is to have all of a partition, or nil.
	WholeFor(pieces []assignment.Piece) *lanes.Member
	// MustReleaseLanes reports whether a topic has grown into the numbers of the lanes of the group.
	MustReleaseLanes() bool
}
