package sim

import (
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
)

// noticed counts what the machine says of itself; only a fall-back is judged by it.
func (o *oracle) noticed(n event.Notice) {
	if o.w.trace != nil {
		o.w.trace("notice %s member=%s count=%d %s", n.Kind, n.Member, n.Count, n.Reason)
	}
	switch n.Kind { //nolint:exhaustive // the others are counted by what they do
	case event.MemberExpired:
		o.w.stats.add(Expiry)
	case event.MemberReplaced:
		o.w.stats.add(StaticReplace)
	case event.RangesReturned:
		o.w.stats.add(ReturnToOwner)
	case event.HandOverDone:
		if o.w.ep.Setting.PlainJoin != group.PlainLW {
			o.w.stats.add(AlignDone)
		}
	case event.HandOverTimedOut:
		o.w.stats.add(AlignTimedOut)
	case event.LanesHalved, event.WorkDivided:
		o.w.lanes.byWork = o.w.lanes.byWork || n.Group == groupName
		o.w.stats.add(LateMemberRelieved)
	case event.LaneGrantedAgain:
		o.w.lanes.grantedAgain(n)
	case event.LanesFellBack:
		o.w.lanes.fellBack(n)
	default:
	}
}
