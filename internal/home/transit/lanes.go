package transit

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane/whole"
)

// The leader of a classic group on Kafka may be shown lanes: its group has just returned, or it shares its client id and host with a
// member of another group. Kafka would pass their numbers on, and each record would be read twice.

// withoutLanes removes the numbers of lanes from a group leader's assignments, in place.
func (c *Conn) withoutLanes(homes Homes, req *kmsg.SyncGroupRequest) {
	joined := c.led
	c.led = nil
	var protocol string
	subscriptions := make(map[string][]byte)
	if joined != nil && joined.MemberID == req.MemberID && joined.Protocol != nil {
		protocol = *joined.Protocol
		for _, m := range joined.Members {
			subscriptions[m.MemberID] = m.ProtocolMetadata
		}
	}
	members := make([]whole.Member, len(req.GroupAssignment))
	for i, a := range req.GroupAssignment {
		members[i] = whole.Member{Subscription: subscriptions[a.MemberID], Assignment: a.MemberAssignment}
	}
	limits := make(map[string]int32)
	removed, _ := whole.Restrict(protocol, members, func(topic string, _ []int32) (int32, bool) {
		count, hasLanes := homes.RealPartitions(topic)
		if hasLanes {
			limits[strings.Clone(topic)] = count
		}
		return count, hasLanes
	})
	for i := range members {
		req.GroupAssignment[i].MemberAssignment = members[i].Assignment
	}
	if key := (memberKey{req.Group, req.MemberID}); removed > 0 && c.Members.get(key).exists() {
		c.Members.update(key, func(n *note) { n.limits = limits })
	}
}

// outgrown reports whether a topic has grown since its leader assigned it. The count that the leader is shown may not have changed.
func (n note) outgrown(homes Homes) bool {
	for topic, limit := range n.limits {
		if count, hasLanes := homes.RealPartitions(topic); hasLanes && count > limit {
			return true
		}
	}
	return false
}
