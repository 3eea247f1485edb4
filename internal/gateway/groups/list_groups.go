package groups

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/wire"
)

// keepOwnGroups keeps only those of the daemon's groups whose coordinator is this port's broker, so that a client that merges the
// responses of all brokers sees each group once. On the bootstrap port, and while no broker is known, all of them are kept.
func (cn *Conn) keepOwnGroups(resp *kmsg.ListGroupsResponse) {
	table := cn.cfg.Metadata.Table()
	resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
		id, ok := table.Coordinator(g.Group)
		return ok && cn.brokerID >= 0 && id != cn.brokerID || cn.service.Route(g.Group).Kafka
	})
}

// mergeListGroups adds the groups of the port's broker, which lists them under the client's ACLs. An error of the broker fails the
// request only if it filters for share groups alone. A group that both sides have is listed once, by its home; while a home is unknown,
// the client must retry.
func (cn *Conn) mergeListGroups(r *wire.Request, msg kmsg.Response) error {
	req, resp := r.Msg.(*kmsg.ListGroupsRequest), msg.(*kmsg.ListGroupsResponse)
	if cn.hasUnknownHome(resp.Groups) {
		resp.ErrorCode, resp.Groups = errcode.CoordinatorLoading, nil
		return nil
	}
	cn.keepOwnGroups(resp)
	joint := cn.cfg.Homes != nil && cn.cfg.Homes.ListsBoth(r.ClientID)
	var types []string
	if cn.hasShareGroups() {
		types = append(types, kafkaGroupTypes...)
	}
	if joint {
		types = append(types, typeClassic, typeConsumer)
	}
	types = slices.DeleteFunc(types, func(name string) bool { return !passesFilter(req.TypesFilter, name) })
	onlyShare := len(req.TypesFilter) > 0 && !slices.ContainsFunc(req.TypesFilter, func(name string) bool { return !strings.EqualFold(name, typeShare) })
	if len(types) == 0 || resp.ErrorCode != errcode.None && !onlyShare {
		return nil
	}
	groups, code, err := cn.listKafkaGroups(r.ClientID, types, req.StatesFilter)
	if onlyShare {
		resp.ErrorCode = code
	}
	if joint && cn.hasUnknownHome(groups) {
		resp.ErrorCode, resp.Groups = errcode.CoordinatorLoading, nil
		return err
	}
	hidden := cn.hiddenGroups(groups, joint)
	for _, g := range groups {
		if hidden[g.Group] {
			continue
		}
		if !cn.service.Route(g.Group).Kafka {
			cn.redirect(g.Group) // tools go on to describe or delete the group, and not all retry
		}
		resp.Groups = append(resp.Groups, g)
	}
	return err
}

// hasUnknownHome reports whether a list could show the wrong side's group of a name, or neither. Only Kafka has share groups.
func (cn *Conn) hasUnknownHome(groups []kmsg.ListGroupsResponseGroup) bool {
	return slices.ContainsFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool {
		return !strings.EqualFold(g.GroupType, typeShare) && cn.service.Route(g.Group).Unknown
	})
}

// passesFilter reports whether a filter of ListGroups admits a state or type.
func passesFilter(filter []string, value string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, value) })
}

// hiddenGroups returns those of Kafka's groups in whose place the daemon lists its own: mirrors, and groups that have moved.
func (cn *Conn) hiddenGroups(groups []kmsg.ListGroupsResponseGroup, joint bool) map[string]bool {
	var names []string
	for _, g := range groups {
		if !strings.EqualFold(g.GroupType, typeShare) {
			names = append(names, g.Group)
		}
	}
	if !joint {
		return cn.movedGroups(names)
	}
	hidden := make(map[string]bool)
	for _, name := range names {
		route := cn.service.Route(name)
		hidden[name] = !route.Kafka && !route.New
	}
	return hidden
}

// movedGroups returns those of Kafka's streams groups whose application has since joined the daemon.
func (cn *Conn) movedGroups(names []string) map[string]bool {
	if joined := cn.cfg.JoinedGroups; joined != nil && len(names) > 0 {
		return joined(names)
	}
	return nil
}
