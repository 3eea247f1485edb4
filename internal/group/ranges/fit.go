package ranges

import (
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
)

// joinError returns why a join cannot enter a range group or convert a group to one; "" if it can.
func (g *Group) joinError(j *event.Join) string {
	switch {
	case j.RangeBad != "":
		return "unreadable frame: " + j.RangeBad
	case j.ProtocolType != consumerproto.Type:
		return "not a consumer"
	case j.Subscription == nil:
		return "unreadable subscription"
	case j.Range == nil:
		if layout.ProtocolOf(j.Protocols, true) == "" {
			return "no standard assignor"
		}
		return ""
	case g.Leader.Config.Assign == nil:
		return "key ranges are not enabled"
	case layout.ProtocolOf(j.Protocols, false) == "":
		return "does not offer the protocol keyrange"
	case g.LaneState.MaxRate(g.Name) > 0:
		return "the group has --max-rate, which cannot limit the fetches of workers"
	case len(j.Range.Workers) == 0:
		return "declares no worker"
	case g.WhyNoWorkers() != "":
		return g.WhyNoWorkers()
	}
	seen := make(map[string]struct{}, len(j.Range.Workers))
	for _, w := range j.Range.Workers {
		if w.ID == "" || len(w.ID) > 255 {
			return "a worker-id must have 1 to 255 bytes"
		}
		if _, twice := seen[w.ID]; twice {
			return "declares a worker-id twice"
		}
		seen[w.ID] = struct{}{}
	}
	if v := layout.ViewAmong(&g.Leader.Config, j.Subscription.Topics); v != "" {
		return v + " is a view, and workers share the topic itself"
	}
	return ""
}

// groupJoinError returns why a join cannot enter this range group.
func (g *Group) groupJoinError(j *event.Join) string {
	if why := g.joinError(j); why != "" || j.Range != nil {
		return why
	}
	if g.rejectsPlain() && g.ByID[j.MemberID] == nil {
		return "plain members may not join a range group"
	}
	if v := layout.ViewAmong(&g.Leader.Config, j.Subscription.Topics); v != "" {
		return v + " is a view, and the group has range members"
	}
	return ""
}

// rejectsPlain reports whether new plain members are refused. A group with lanes is made for them.
func (g *Group) rejectsPlain() bool {
	return g.Leader.Config.PlainJoin == kind.PlainReject && g.lanes == nil && !g.LaneState.Mode(g.Name).Enabled()
}

// IsPlainJoin reports whether a join is that of a consumer whose assignor the coordinator may replace.
func IsPlainJoin(j *event.Join) bool {
	return !j.OffersRanges() && j.ProtocolType == consumerproto.Type && layout.ProtocolOf(j.Protocols, true) != ""
}

// belowMaxSize checks group.max.size for a new member.
func (g *Group) belowMaxSize(j *event.Join) bool {
	if g.Static(j.InstanceID) != nil {
		return true
	}
	n := len(g.Members)
	for _, in := range g.joins {
		if !in.wasMember {
			n++
		}
	}
	return n < g.Leader.Config.MaxSize
}
