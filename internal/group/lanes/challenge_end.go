package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file ends a challenge (challenge.go) without a wait for its owner. The owner passes within milliseconds of its assignment, but can
// be told to give the partition up only at its next heartbeat, for which all members would be idle. It has no record of the partition, and
// can get none. So the partition is taken from it in the image, and split, while it still believes that it has it. That makes it a
// straggler. As long as there is one:
//
//   - Both holds stay, so it is served nothing of the whole partition, at any offset.
//   - Nobody's commit of the whole partition is stored.
//   - Nobody is granted the whole partition, even if the split is undone: the straggler might keep its position.
//   - It is granted no lane while its JoinGroup still lists the partition.
//
// The image does not say who the straggler is. A new leader that finds the hold takes each member with its client id for one.

// straggler is a classic member that may have its position at the chosen offset, in a partition that is no longer its own.
type straggler struct {
	*Member
	// releasedAfter is the time of its last assignment before it joined without the partition; nil until it has.
	releasedAfter *time.Duration
}

// mayEndEarly reports whether the owner has passed at the chosen offset, and is held at any other too.
func (c *challenge) mayEndEarly(pl *Planner, pi *image.PartitionImage) bool {
	t := pl.lanes.Tables.Of(pi.Topic)
	return c.phase == passed && c.misled() && c.owner.Profile == nil && !pl.needsChallenge(layout.KeyOf(pi)) &&
		t.AppliedByAll.HoldsWhole(lane.Client(c.client), pi.Partition, pl.leader.Wall)
}

func (c *challenge) beginEnding() {
	if c.owner != nil && c.owner.Profile == nil && c.misled() && !c.lostPosition() {
		c.stragglers = []straggler{{c.owner, c.releasedAfter}}
	}
	c.phase, c.owner = ending, nil
}

func (c *challenge) inheritEnding(pl *Planner) {
	c.phase = ending
	for _, mb := range pl.host.Members() {
		if mb.Plain && mb.Profile == nil && mb.Client.ID == c.client.ID {
			c.stragglers = append(c.stragglers, straggler{Member: mb})
		}
	}
}

// stepEnding frees the partition, and reports whether a straggler is left.
func (c *challenge) stepEnding(pl *Planner, pi *image.PartitionImage) bool {
	c.stragglers = slices.DeleteFunc(c.stragglers, func(s straggler) bool {
		return pl.host.Member(s.ID) != s.Member || s.releasedAfter != nil && (s.Cooperative || s.SyncedAt != *s.releasedAfter)
	})
	for _, s := range c.stragglers {
		if pl.host.HoldsWhole(s.Member, layout.KeyOf(pi)) {
			pl.host.RevokeByForce(layout.ChangeOf(image.ChangeFree, layout.KeyOf(pi), keyrange.Whole(), s.Workers[0].Number, 0))
		}
	}
	return len(c.stragglers) > 0
}

// NoteJoin takes a member's committed JoinGroup. lists reports whether that names a partition as the member's own. pl may be nil.
func (pl *Planner) NoteJoin(mb *Member, lists func(layout.Key) bool) {
	if pl == nil {
		return
	}
	for key, c := range pl.challenges.running { // the order is not seen
		if s := c.straggler(mb); s != nil && s.releasedAfter == nil && !lists(key) {
			s.releasedAfter = new(mb.SyncedAt)
		}
	}
}

// straggler returns nil unless a member is one. c may be nil.
func (c *challenge) straggler(mb *Member) *straggler {
	for i := 0; c != nil && i < len(c.stragglers); i++ {
		if c.stragglers[i].Member == mb {
			return &c.stragglers[i]
		}
	}
	return nil
}

// mayReadWhole reports whether a member may still fetch a partition that is no longer its own.
func (pl *Planner) mayReadWhole(mb *Member, key layout.Key) bool {
	s := pl.challenges.running[key].straggler(mb)
	return s != nil && s.releasedAfter == nil
}
