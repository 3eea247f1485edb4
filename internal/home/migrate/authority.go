package migrate

import (
	"errors"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
)

// authority is the side whose offsets of a group count. It is derived, and never stored.
//
// A group that has returned leaves a copy on the daemon. Kafka is then the authority, so the mirror writes nothing, and deleting the copy
// deletes nothing at Kafka. Once a member joins the copy, the daemon is the authority again.
//
// An offset passes against the authority only if the link's baseline proves it to be a client's later commit, and only into a side that
// has no owner.
type authority uint8

const (
	// unknownAuthority is that of a guarded group whose guard member this leader does not hold. The daemons may have been away or restored,
	// and the group may have gone on at Kafka. Until the hand-over has found out, nothing is deleted, and the patrol moves no baseline.
	unknownAuthority authority = iota
	kafkaAuthority
	daemonAuthority
)

var errUnknownAuthority = errors.New("the leader has yet to learn whether the group has kept its guard member")

// authorityOf takes the phase of a group, whether this leader holds its guard member, and the present claim of its link.
func authorityOf(phase home.Phase, held bool, claim image.Claim) authority {
	switch {
	case held: // nobody else can commit at Kafka, also at the end of a takeover
		return daemonAuthority
	case phase.AtKafka(), claim == image.ClaimNone:
		return kafkaAuthority
	case phase.HasGuard():
		return unknownAuthority
	}
	return daemonAuthority
}

func (b *Bridge) authority(own *coordinator.LinkedGroup) authority {
	_, held := b.guardOf(own.Name)
	return authorityOf(b.loop.Home(own.Name).Phase, held, termsOf(own).Claim)
}

// inDoubt reports whether the authority is unknown, for a caller that has not read the group's offsets.
func (b *Bridge) inDoubt(g coordinator.Standing) bool {
	return b.authority(&coordinator.LinkedGroup{Name: g.Name, HasMembers: g.HasMembers, Link: g.Link}) == unknownAuthority
}

// planUnder is plan without the writes that the authority and the group's claim do not cover.
func planUnder(a authority, own *coordinator.LinkedGroup, want Offsets, onKafka *Group, as standing) step {
	if a != kafkaAuthority && deletesAtKafka(own.Link) {
		s := plan(own, want, onKafka, as)
		if a == unknownAuthority && s.after != nil && s.before.Deleted { // the link keeps the deletion for a later round
			s.remove, s.removeGroup, s.after = nil, false, new(*s.before)
		}
		return s
	}
	undeleted := *own
	undeleted.Link = successor(own.Name, own.Link)
	undeleted.Link.Deleted = false
	s := plan(&undeleted, want, onKafka, as)
	if s.before == nil || s.commit != nil && a == kafkaAuthority {
		return step{before: undeleted.Link}
	}
	return s
}
