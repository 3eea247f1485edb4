package transit

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Route says where the requests of a group go. The zero value is a group that has always been the daemon's.
type Route struct {
	Kafka    bool   // the home is Kafka
	Revoke   bool   // members must give up their partitions, and none may join; Epoch is then above 0
	Unknown  bool   // this daemon cannot tell the home, so clients must retry; only Expiring and its Epoch may be set too
	Expiring bool   // nothing may be keeping the guard member's session, so members must give up their partitions without a commit
	New      bool   // the daemon would take the group, but does not store it: Kafka may have one of that name; no other field is set
	Native   bool   // the record says that the group has never run on Kafka
	Epoch    uint64 // differs between any two hand-overs of the group; 0: the group has no record of its home
}

// runningFor is how long a request that Kafka has accepted shows that its group runs there: a few heartbeat intervals.
const runningFor = 15 * time.Second

// WhenIsolated returns the route for a daemon that has long had no leader, given its gateway's members of a group that the daemons take.
// It would not learn of the end of a hand-over. And it must not start a group on Kafka that the others may run without a guard member.
func (r Route) WhenIsolated(members []Member) Route {
	if r.Revoke || r.Kafka && !slices.ContainsFunc(members, func(m Member) bool { return m.ID != Committers && m.Age < runningFor }) {
		return Route{Unknown: true}
	}
	return r
}

// Homes reaches the homes of one group on behalf of one client.
type Homes interface {
	// Route returns the group's current route. It does not block.
	Route() Route
	// Send returns the response of a route's home, after those to the client's earlier requests. The home authorizes the request.
	// An error ends the client's connection.
	Send(Route, kmsg.Request) (kmsg.Response, error)
	// RealPartitions returns the partition count of a topic that some clients are shown with lanes.
	RealPartitions(topic string) (count int32, hasLanes bool)
}
