package transit

import "time"

// A member that was slow in one takeover revokes first in the next. The others work until it has.

// slowAfter is the time for a revocation beyond which a member is slow. It is half of the leader's first patience.
const slowAfter = 7500 * time.Millisecond

// pace is how fast a member revokes.
type pace struct {
	askedIn uint64 // the Route.Epoch in which it is to revoke; 0: none
	askedAt time.Time
	inTime  bool // it has done so within slowAfter
	slow    bool // it has not in an earlier epoch
}

// follow takes the route of a member's request, and whether the member has revoked.
func (p *pace) follow(route Route, released bool) {
	if p.askedIn != 0 && (p.askedIn != route.Epoch || !route.Revoke) {
		*p = pace{slow: p.slow || !p.inTime && time.Since(p.askedAt) >= slowAfter}
	}
	if route.Revoke && p.askedIn == 0 {
		p.askedIn, p.askedAt = route.Epoch, time.Now()
	}
	p.inTime = p.inTime || released && time.Since(p.askedAt) < slowAfter
}

// slowFirst hides a takeover from one member while slow ones have yet to revoke.
type slowFirst struct {
	Homes
	members *Members
	key     memberKey
}

// Route implements [Homes].
func (h slowFirst) Route() Route {
	route := h.Homes.Route()
	if !route.Kafka || !route.Revoke {
		return route
	}
	if n := h.members.get(h.key); !n.slow && n.askedIn != route.Epoch {
		route.Revoke = !h.members.has(h.key.group, func(n *note) bool {
			return n.slow && n.released != route.Epoch && time.Since(n.seenAt) < runningFor
		})
	}
	return route
}

// homesOf returns the homes and the route for the request of a member.
func (c *Conn) homesOf(homes Homes, route Route, group, member string) (Homes, Route) {
	if !route.Kafka {
		return homes, route
	}
	homes = slowFirst{homes, c.Members, memberKey{group, member}}
	return homes, homes.Route()
}
