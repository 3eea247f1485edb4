package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
)

// ConvertForLanes proposes to convert the group with its present members, or returns why that is impossible.
func (g *Group) ConvertForLanes() (why string) {
	c := g.newComposer()
	if why, _ = g.composeBegin(c, nil); why == "" {
		if lanes.PromptsAtConversion(g.Group) {
			g.promptUntil = g.Leader.Now + lanes.PromptWithin
		}
		c.fl.begin = true
		g.propose(c)
	}
	return why
}

// AwaitConversion delays the first heartbeat of a member for which [ResumesLanes] holds.
func (g *Group) AwaitConversion(h *event.ConsumerHeartbeat) {
	if refusal := g.checkConsumer(h, nil); refusal != nil {
		g.Leader.RefuseHeartbeat(h, refusal)
		return
	}
	g.heartbeats[h.Req] = h
	g.waiting = append(g.waiting, g.joinFor(h, nil))
	g.Leader.Delayed++
	g.convert()
}

// SplitsAtJoin reports whether a stable classic group is to be converted for a new member that makes it need lanes. A classic
// rebalance would wait for the owners' polls, and then give them another.
func SplitsAtJoin(g *kind.Group, j *event.Join) bool {
	return g.State == kind.StateStable && SplitsForJoins(g, []*event.Join{j})
}

// SplitsForJoins is [SplitsAtJoin] for several new members, whatever the state of the group.
func SplitsForJoins(g *kind.Group, joins []*event.Join) bool {
	isOther := func(j *event.Join) bool { return j.Subscription == nil || !IsPlainJoin(j) }
	if len(joins) == 0 || slices.ContainsFunc(joins, isOther) || !lanes.NeededAtJoin(g, joins) {
		return false
	}
	trial := New(g) // a conversion that fails would refuse the join
	why, _ := trial.composeBegin(trial.newComposer(), nil)
	return why == ""
}
