package daemon

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/protocol"
)

// transitTimeout is how long a frozen daemon holds up a query of members.
const transitTimeout = time.Second

// routes implements gateway.Homes from this node's replica, so that it needs no leader.
type routes struct{ p *process }

// Route implements gateway.Homes. An old route to the daemon is harmless, since the leader checks it. But a join that is passed to Kafka
// would roll a guarded group back.
func (r routes) Route(group string) transit.Route {
	p, stale := r.p, r.mayBeStale() // before the record is read
	switch route := r.byReplica(group); {
	case !stale || !route.Kafka && !route.Revoke:
		return route
	case ownReplica{p}.hasLeader(): // it is about to catch up
		return transit.Route{Unknown: true}
	case p.takes(group):
		return route.WhenIsolated(p.ownMembers(group))
	default:
		return route
	}
}

// mayBeStale reports whether the replica has not caught up since the daemon's start, a freeze or the loss of its leader.
func (r routes) mayBeStale() bool {
	d := r.p.doubter.Load()
	return d != nil && (*d).Doubt() != nil
}

func (r routes) byReplica(group string) transit.Route {
	p := r.p
	if record := p.loop.Load().Home(group); record.Epoch != 0 {
		route := transit.Route{Kafka: record.Phase.AtKafka(), Revoke: record.Phase.Revokes(), Native: !record.FromKafka, Epoch: record.Epoch}
		isolated, guarded := p.directory.Table().Isolated(), record.Phase.HasGuard()
		if isolated && guarded && transit.Expires(p.advertiser.leaderless(), guardmember.DefaultSession) {
			return transit.Route{Unknown: true, Expiring: true, Epoch: record.Epoch}
		}
		if isolated && (route.Revoke || p.takes(group)) {
			return route.WhenIsolated(p.ownMembers(group))
		}
		return route
	}
	// A stored group stays, whatever the flags say: Kafka's offsets for it are old or missing.
	if !p.adopts() || p.loop.Load().Stores(group) || p.loop.Load().HasApp(group) {
		return transit.Route{}
	}
	if p.takes(group) {
		// The group without a name adopts nothing, and the mirror of a deleted group is not shown in its place.
		return transit.Route{New: group != "" && !p.loop.Load().AwaitsDeletion(group)}
	}
	if !p.cfg.clustered() {
		return transit.Route{Kafka: true}
	}
	im, _ := p.nodes.Image()
	if _, announced := im.Node(p.cfg.NodeID); !announced { // the replica of a new node may still lack the group
		return transit.Route{Unknown: true}
	}
	return transit.Route{Kafka: featureHomes.announcedByAll(im)} // an older daemon takes every group
}

// DeletesCopy implements gateway.Homes. Operators delete the copy that a move back leaves, and Kafka's group must survive that. The link
// outlives the copy, so a repeated request is harmless too.
func (r routes) DeletesCopy(group string) (known bool) {
	takes := r.p.takes(group)
	r.p.loop.Load().ReadImage(func(st *image.State) { known = st.Group(group) != nil || takes && st.Link(group) != nil })
	return known
}

// Refuse implements gateway.Homes.
func (routes) Refuse(req kmsg.Request, code int16) (kmsg.Response, error) {
	return protocol.Refuse(req, image.Code(code))
}

// takes reports whether the operator wants the daemon to coordinate a group.
func (p *process) takes(group string) bool {
	return p.loop.Load().LanesSwitchedOn(group) || p.selected(group)
}

// leavesGroups reports whether the operator leaves some groups to Kafka.
func (p *process) leavesGroups() bool { return p.adopts() && p.cfg.Migration.Groups != allGroups }

// queryMembers returns the members of groups that the gateways have noted. Those of a daemon that does not respond are missing.
func (p *process) queryMembers(ctx context.Context, groups []string) map[string][]transit.Member {
	ctx, cancel := context.WithTimeout(ctx, transitTimeout)
	defer cancel()
	responses := queryPeers(p, func(id uint64) [][]transit.Member { return p.clientOf(id).Transit(ctx, groups) })()
	members := make(map[string][]transit.Member, len(groups))
	for i, group := range groups {
		reports := [][]transit.Member{p.ownMembers(group)}
		for _, response := range responses {
			if i < len(response) {
				reports = append(reports, response[i])
			}
		}
		members[group] = transit.Merge(reports...)
	}
	return members
}

func (p *process) ownMembers(group string) []transit.Member {
	if server := p.server.Load(); server != nil {
		return server.Transit(group)
	}
	return nil
}
