package lanes

import (
	"slices"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file moves a partition through the phases of its challenge (challenge.go), in place of the steps towards its target.

// Challenges reports whether a challenge keeps records from a member. pl may be nil.
func (pl *Planner) Challenges(mb *Member) bool {
	return pl.hasChallenge(func(c *challenge) bool { return c.owner == mb || c.straggler(mb) != nil })
}

// IsChallenged reports whether a partition has a challenge. Its member may be none of those that the target gives the lanes.
func (pl *Planner) IsChallenged(key layout.Key) bool { return pl.challenges.running[key] != nil }

// MustLosePosition reports whether a member is to be sent its assignment at once, because that lacks a challenged partition. pl may be nil.
func (pl *Planner) MustLosePosition(mb *Member) bool {
	return pl.hasChallenge(func(c *challenge) bool {
		return c.owner == mb && (c.phase == clearing || c.phase == abandoned) || c.straggler(mb) != nil
	})
}

func (pl *Planner) hasChallenge(match func(*challenge) bool) bool {
	if pl == nil {
		return false
	}
	for _, c := range pl.challenges.running { // the order is not seen
		if match(c) {
			return true
		}
	}
	return false
}

// awaitsPass reports whether a challenge of a partition has yet to allow its split.
func (pl *Planner) awaitsPass(key layout.Key) bool {
	if c := pl.challenges.running[key]; c != nil && c.phase <= passed {
		return c.phase != passed
	}
	if !pl.needsChallenge(key) || pl.candidateOf(key) == nil {
		return false
	}
	pi := pl.partitionOf(key)
	return pi.Owners.Len() == 0 || pl.group.Image.Ranges.PlainHolds(pi) // workers hand it over lane by lane, so it is never free
}

// eachChallengeMove is [Planner.EachMove] for a whole partition that a challenge keeps from its target, which it reports.
func (pl *Planner) eachChallengeMove(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece, m *Moves) (kept bool) {
	c, free := pl.challenges.running[key], pi.Owners.Len() == 0
	for i := 0; c != nil && i < len(c.stragglers); i++ {
		m.Refresh(c.stragglers[i].Member)
	}
	if pi.Lanes != nil {
		return false
	}
	maySplit := len(pieces) > 1 && pl.copartitions[key] != nil && !slices.ContainsFunc(pl.copartitions[key].keys, pl.awaitsPass)
	if c == nil && !free || maySplit && free {
		return false
	}
	t := pl.lanes.Tables.Of(key.Topic)
	for _, p := range pieces {
		mb := pl.host.Owner(p.Worker)
		if mb == nil || !mb.Plain {
			continue
		}
		// The next owners read Metadata meanwhile, and then wait in a SyncGroup, so that their lanes cost them no further heartbeat.
		if number, spread := pl.spreadNumber(t, mb, key, p.Range); spread && mb.Profile == nil && number >= mb.sees[key.ID] &&
			mb.staleUntil(t, number) == 0 && !pl.Challenges(mb) {
			m.Refresh(mb)
		} else {
			m.Awaits(mb)
		}
	}
	switch {
	case c == nil, c.phase == ending, c.phase == lifting:
	case !free:
		m.Holds(c.owner)
		if d := pi.DrainAt(0); c.phase != asking && (d == nil || d.Returning) {
			m.Revoke(c.owner, c.owner.Workers[0].Number, keyrange.Whole(), -1)
		}
	case c.phase == clearing || c.phase == abandoned:
		m.Refresh(c.owner) // it rejoins after its assignment without the partition
	case c.phase == asking && c.confirmed && !pl.host.AwaitsTransaction(key, keyrange.Whole()):
		m.Grant(c.owner, c.owner.Workers[0].Number, keyrange.Whole())
	default:
		m.Awaits(c.owner)
	}
	return true
}
