package transit

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The leader calls a hand-over off if some members are slow to revoke. The others get their partitions back, while the slow ones go on
// revoking by an [Order]. The next attempt then pauses the group only briefly.
//
// An order is only a help. The leader counts a release only in the epoch of a hand-over, in which no member gets its partitions back.

// Order names the members of a group that revoke although no hand-over is under way.
type Order struct {
	Group   string        `json:"group"`
	Members []string      `json:"members"`
	Lease   time.Duration `json:"lease"` // after which they get their partitions back, unless the order is repeated
	// Kafka is the home of these members. With the consumer protocol, they keep their ids at the other one.
	Kafka bool `json:"kafka,omitempty"`
	// Protocol and Generation are those of a classic group on the daemon, as of its last complete rebalance.
	Protocol   string `json:"protocol,omitempty"`
	Generation int32  `json:"generation,omitempty"`
}

type leasedOrder struct {
	Order
	until time.Time
}

// Follow replaces the order of a group.
func (m *Members) Follow(o Order) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	for group, old := range m.orders {
		if !now.Before(old.until) {
			delete(m.orders, group)
		}
	}
	if m.orders == nil {
		m.orders = make(map[string]leasedOrder)
	}
	m.orders[strings.Clone(o.Group)] = leasedOrder{o, now.Add(o.Lease)}
}

// order returns the order that applies under a route.
func (m *Members) order(group string, route Route) (Order, bool) {
	if route.Epoch == 0 || route.Unknown {
		return Order{}, false
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	o, found := m.orders[group]
	return o.Order, found && o.Kafka == route.Kafka && time.Now().Before(o.until)
}

// slowFirst shows a member a hand-over for as long as an order names it.
type slowFirst struct {
	Homes
	members *Members
	key     memberKey
}

// Route implements [Homes].
func (h slowFirst) Route() Route {
	route := h.Homes.Route()
	if o, found := h.members.order(h.key.group, route); found && slices.Contains(o.Members, h.key.id) {
		route.Revoke = true
	}
	return route
}

// homesOf returns the homes and the route for the request of a member.
func (c *Conn) homesOf(homes Homes, route Route, group, member string) (Homes, Route) {
	// The join of a slow member may be held from before the order until after the hand-over.
	if _, found := c.Members.order(group, route); !found && !route.Revoke {
		return homes, route
	}
	homes = slowFirst{homes, c.Members, memberKey{group, member}}
	return homes, homes.Route()
}

// handBackOnDaemon answers a join that only a return has caused, which was called off for slow members. A rebalance would wait for them.
// The daemon answers the SyncGroup of a stable group with the old assignment. It returns nil if the join is for the daemon.
func (c *Conn) handBackOnDaemon(homes Homes, route Route, req *kmsg.JoinGroupRequest) (kmsg.Response, error) {
	key := memberKey{req.Group, req.MemberID}
	o, found := c.Members.order(req.Group, route)
	if !found || o.Protocol == "" || !c.Members.get(key).prompted {
		return nil, nil
	}
	probe := &kmsg.HeartbeatRequest{Version: 3, Group: req.Group, MemberID: req.MemberID, Generation: o.Generation}
	if probed, err := send[*kmsg.HeartbeatResponse](homes, route, probe); err != nil || probed.ErrorCode != 0 {
		return nil, err
	}
	c.Members.update(key, func(n *note) {
		n.rejoin()
		n.owesJoin = true
	})
	return joinAsFollower(req, o.Protocol, o.Generation), nil
}

// mustRejoin reports whether the order has ended under which a member's join was kept from the daemon. The member may have changed its
// subscription in that join, or be the group's leader, which alone notices that a topic has grown.
func (c *Conn) mustRejoin(n *note, group string, route Route) bool {
	if !n.owesJoin {
		return false
	}
	_, found := c.Members.order(group, route)
	return !found
}
