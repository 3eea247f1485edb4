package service

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/protocol"
)

// transitTimeout is how long a frozen daemon holds up a query of members.
const transitTimeout = time.Second

// Route implements gateway.Homes. An old route to the daemon is harmless, since the leader checks it. But a join that is passed to Kafka
// would roll a guarded group back.
func (svc *Service) Route(group string) transit.Route {
	stale := svc.cfg.MayBeStale() // before the record is read
	switch route := svc.byReplica(group); {
	case !stale || !route.Kafka && !route.Revoke:
		return route
	case svc.node.HasLeader(): // it is about to catch up
		return transit.Route{Unknown: true}
	case svc.Takes(group):
		return route.WhenIsolated(svc.ownMembers(group))
	default:
		return route
	}
}

// StoredRoute returns a group's route by this node's replica, which is current on the leader. Unlike [Service.Route], it is never
// unknown for a group that the replica has: a caller would take that group for the daemon's.
func (svc *Service) StoredRoute(group string) transit.Route {
	if record := svc.node.Loop().Home(group); record.Epoch != 0 {
		return routeOf(record)
	}
	return svc.withoutRecord(group)
}

func routeOf(record home.Record) transit.Route {
	return transit.Route{Kafka: record.Phase.AtKafka(), Revoke: record.Phase.Revokes(), Native: !record.FromKafka, Epoch: record.Epoch}
}

func (svc *Service) byReplica(group string) transit.Route {
	if record := svc.node.Loop().Home(group); record.Epoch != 0 {
		route := routeOf(record)
		isolated, guarded := svc.cfg.Directory.Table().Isolated(), record.Phase.HasGuard()
		if isolated && guarded && transit.Expires(svc.cfg.Leaderless(), guardmember.DefaultSession) {
			return transit.Route{Unknown: true, Expiring: true, Epoch: record.Epoch}
		}
		if isolated && (route.Revoke || svc.Takes(group)) {
			return route.WhenIsolated(svc.ownMembers(group))
		}
		return route
	}
	return svc.withoutRecord(group)
}

func (svc *Service) withoutRecord(group string) transit.Route {
	// A stored group stays, whatever the flags say: Kafka's offsets for it are old or missing.
	if !svc.cfg.Settings.Adopts() || svc.node.Loop().Stores(group) || svc.node.Loop().HasApp(group) {
		return transit.Route{}
	}
	if svc.Takes(group) {
		// The group without a name adopts nothing, and the mirror of a deleted group is not shown in its place.
		return transit.Route{New: group != "" && !svc.node.Loop().AwaitsDeletion(group)}
	}
	if !svc.node.Clustered() {
		return transit.Route{Kafka: true}
	}
	im := svc.node.Announcements()
	if _, announced := im.Node(svc.node.ID()); !announced { // the replica of a new node may still lack the group
		return transit.Route{Unknown: true}
	}
	return transit.Route{Kafka: true}
}

// DeletesCopy implements gateway.Homes. Operators delete the copy that a move back leaves, and Kafka's group must survive that. The link
// outlives the copy, so a repeated request is harmless too.
func (svc *Service) DeletesCopy(group string) (known bool) {
	takes := svc.Takes(group)
	svc.node.Loop().ReadImage(func(st *image.State) { known = st.Group(group) != nil || takes && st.Link(group) != nil })
	return known
}

// Refuse implements gateway.Homes.
func (svc *Service) Refuse(req kmsg.Request, code int16) (kmsg.Response, error) {
	return protocol.Refuse(req, image.Code(code))
}

// Takes reports whether the operator wants the daemon to coordinate a group.
func (svc *Service) Takes(group string) bool {
	return svc.node.Loop().LanesSwitchedOn(group) || svc.cfg.Selected(group)
}

// Passing returns the members of one of Kafka's groups whose requests pass through a daemon.
func (svc *Service) Passing(ctx context.Context, group string) []transit.Member {
	return svc.queryMembers(ctx, []string{group})[group]
}

// queryMembers returns the members of groups that the gateways have noted. Those of a daemon that does not respond are missing.
func (svc *Service) queryMembers(ctx context.Context, groups []string) map[string][]transit.Member {
	ctx, cancel := context.WithTimeout(ctx, transitTimeout)
	defer cancel()
	responses := admin.AtAll(svc.node.Peers(), func(c *admin.Client) [][]transit.Member { return transitAt(ctx, c, groups) })()
	members := make(map[string][]transit.Member, len(groups))
	for i, group := range groups {
		reports := [][]transit.Member{svc.ownMembers(group)}
		for _, response := range responses {
			if i < len(response) {
				reports = append(reports, response[i])
			}
		}
		members[group] = transit.Merge(reports...)
	}
	return members
}

func (svc *Service) ownMembers(group string) []transit.Member {
	if server, ok := svc.cfg.Gateway(); ok {
		return server.Transit(group)
	}
	return nil
}

// ListsBoth implements gateway.Homes. It is false for groups export, whose --all-groups means those of the daemon.
func (svc *Service) ListsBoth(clientID string) bool {
	return svc.cfg.Settings.Adopts() && !strings.HasPrefix(clientID, coordinator.CopierClientID)
}

// StuckReturn is [homes.Status.StuckReturn]. It does not block.
func (svc *Service) StuckReturn(group string) string {
	return svc.driver.Status(group).StuckReturn(time.Now())
}

// Unguarded returns why a running group lacks its guard member; "" if it does not. It does not block.
func (svc *Service) Unguarded(group string) string {
	if status := svc.driver.Status(group); status.Exposed && status.Phase != home.Returning {
		return cmp.Or(status.Reason, "it has no guard member")
	}
	return ""
}

// Describe says where a group runs, and why. It does not block. Only the leader knows all reasons.
func (svc *Service) Describe(group string, onKafka bool) httpapi.GroupHome {
	h := httpapi.GroupHome{Home: httpapi.HomeDaemon}
	if onKafka {
		h.Home = httpapi.HomeKafka
	}
	status := svc.driver.Status(group)
	h.Reason = status.Reason
	if h.Reason == "" && status.Hidden != "" {
		h.Reason = handover.HiddenReason(status.Hidden)
	}
	if status.Phase != home.None && status.Phase != home.OnKafka {
		h.Phase = status.Phase.String()
	}
	if status.Phase == home.Guarded {
		h.NeedsStop = status.Bound
	}
	mirror := svc.mirror
	failure := mirror.Failure(group)
	switch waits := mirror.WaitsFor(group); {
	case mirror.OnBothSides(group):
		h.Phase, h.Reason = httpapi.PhaseBothSides, "it also has members on Kafka, which consume the same records: stop one side"
	case waits != nil:
		h.Phase, h.Reason = httpapi.PhaseWaiting, waits.Error()
	case status.Exposed && status.Phase == home.Returning:
	case status.Exposed:
		h.Phase = home.Unguarded.String()
	case !onKafka && errors.Is(failure, kerr.TopicAuthorizationFailed): // a guard member could not write the last offsets
		h.Phase, h.Reason = home.Unguarded.String(), "the daemon's user lacks READ on a topic: "+failure.Error()
	case !onKafka && mirror.Stopped(group):
		h.Phase, h.Reason = httpapi.PhaseMirrorStopped, "another client has used its group on Kafka, whose offsets are no longer the daemon's"
	case h.Reason == "" && svc.node.Loop().HasApp(group):
		h.Reason = "it is scaled in place, and returns to Kafka only by streams undo"
	case h.Reason != "" || !svc.cfg.Settings.Adopts():
	case onKafka && !svc.Takes(group):
		h.Reason = "--coordinate-groups does not name it; lanes enable would add it"
	case onKafka && status.Phase == home.None:
		h.Reason = "none of its members comes through the daemon"
	case !onKafka && !svc.cfg.Settings.MirrorsAll() && !status.FromKafka:
		h.Reason = "it began on the daemon, and needs --mirror-offsets to roll to Kafka"
	}
	return h
}
