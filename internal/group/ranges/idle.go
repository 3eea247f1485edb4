package ranges

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
)

// idleReason explains why a member of a range group holds no range.
func (g *Group) idleReason(mb *member) string {
	if g.target == nil {
		return "" // a new Raft leader has not computed the target yet
	}
	if g.paused {
		return "the group is paused"
	}
	if mb.WhyNoLanes() != "" {
		return mb.WhyNoLanes()
	}
	can, waits := false, "" // whether any of its partitions is assignable; why one is withheld for now
	for i, key := range g.target.Parts {
		if !slices.Contains(mb.Topics, key.Topic) {
			continue
		}
		can = true
		if slices.ContainsFunc(g.target.Pieces[i], func(p assignment.Piece) bool { return g.workers[p.Worker] == mb }) {
			if pi := g.partitionOf(key); pi != nil && pi.Owners.Len() > 0 {
				return "waits until " + key.String() + " is given back"
			}
			return "gets " + key.String() + " when it has joined again"
		}
		if until, backingOff := g.backoff[key]; backingOff && waits == "" {
			waits = key.String() + " was not given back in time; it is tried again at " + layout.Moment(g.Leader.Wall+(until-g.Leader.Now).Milliseconds())
		}
	}
	switch known := func(topic string) bool { return g.Leader.Durable.Topic(topic).Exists() }; {
	case !slices.ContainsFunc(mb.Topics, known):
		return "none of its topics is known"
	case !can:
		return "nobody has committed an offset of its topics, and the reset policy is none"
	case !mb.Plain:
		return "there is no place for it: " + strconv.Itoa(g.Leader.Config.MaxOwners) + " workers at most share a partition (group.keyrange.max.owners.per.partition)"
	case waits != "":
		return waits
	case g.lanes != nil && g.lanes.FirstNote() != "":
		return "it has no lane: " + g.lanes.FirstNote()
	case g.lanes.Enabled():
		return "waits for a lane"
	case g.Leader.Config.PlainJoin != kind.PlainTake && slices.ContainsFunc(g.Members, func(o *member) bool { return !o.Plain }):
		return "plain members have all but one partition of each topic, which stays with the range members (group.keyrange.plain.join)"
	}
	return "there are more members than partitions"
}
