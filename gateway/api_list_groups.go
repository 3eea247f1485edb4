package gateway

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// Review implements wire.Upstream.
func (u *upstream) Review(resp kmsg.Response) {
	switch resp := resp.(type) {
	case *kmsg.ListGroupsResponse:
		u.keepOwnGroups(resp)
	case *kmsg.MetadataResponse, *kmsg.FindCoordinatorResponse:
		u.addAliases(resp)
	}
}

// keepOwnGroups keeps only the groups whose coordinator is this port's broker, so that a client that merges the responses of all brokers
// sees each group once. On the bootstrap port, and while no broker is known, all groups are kept.
func (u *upstream) keepOwnGroups(resp *kmsg.ListGroupsResponse) {
	table := u.srv.dir.metadata.Table()
	if u.broker < 0 || len(table.IDs()) == 0 {
		return
	}
	kept := resp.Groups[:0]
	for _, g := range resp.Groups {
		if id, ok := table.Coordinator(g.Group); !ok || id == u.broker || isKafkaGroupType(g.GroupType) {
			kept = append(kept, g)
		}
	}
	resp.Groups = kept
}

// mergeListGroups adds the share and streams groups of the port's broker. An error of the broker fails the request only if it filters
// for share groups alone. A streams group that has moved to the daemon is listed once, as the daemon's, in any protocol.
func (u *upstream) mergeListGroups(r *wire.Request, msg kmsg.Response) error {
	req, resp := r.Msg.(*kmsg.ListGroupsRequest), msg.(*kmsg.ListGroupsResponse)
	types := kafkaGroupTypes
	if len(req.TypesFilter) > 0 {
		types = slices.DeleteFunc(slices.Clone(req.TypesFilter), func(name string) bool { return !isKafkaGroupType(name) })
	}
	onlyShare := len(req.TypesFilter) > 0 && !slices.ContainsFunc(req.TypesFilter, func(name string) bool { return !strings.EqualFold(name, typeShare) })
	if len(types) == 0 || resp.ErrorCode != codeNone && !onlyShare {
		return nil
	}
	groups, code, err := u.listKafkaGroups(r.ClientID, types, req.StatesFilter)
	if onlyShare {
		resp.ErrorCode = code
	}
	var streams []string
	for _, g := range groups {
		if strings.EqualFold(g.GroupType, typeStreams) {
			streams = append(streams, g.Group)
		}
	}
	moved := u.movedGroups(streams)
	groups = slices.DeleteFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool { return moved[g.Group] })
	for i := range groups {
		u.redirect(groups[i].Group) // tools go on to describe or delete these groups, and not all retry
	}
	resp.Groups = append(resp.Groups, groups...)
	return err
}

// movedGroups returns those of Kafka's streams groups whose application has since joined the daemon.
func (u *upstream) movedGroups(names []string) map[string]bool {
	if joined := u.srv.dir.cfg.JoinedGroups; joined != nil && len(names) > 0 {
		return joined(names)
	}
	return nil
}
