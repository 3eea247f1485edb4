package gateway

import (
	"slices"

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

// keepOwnGroups leaves out of a list of groups those that another port's list has, so that a client that asks every broker and
// merges the answers sees each group once. Without a broker to stand for the coordinator, and on the bootstrap port, the
// list is whole.
func (u *upstream) keepOwnGroups(resp *kmsg.ListGroupsResponse) {
	table := u.srv.dir.known.Table()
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

// mergeListGroups adds the share and streams groups of the port's broker. If the broker fails, so does only a request for nothing else.
func (u *upstream) mergeListGroups(r *wire.Request, answer kmsg.Response) error {
	req, resp := r.Msg.(*kmsg.ListGroupsRequest), answer.(*kmsg.ListGroupsResponse)
	types := kafkaGroupTypes
	if len(req.TypesFilter) > 0 {
		types = slices.DeleteFunc(slices.Clone(req.TypesFilter), func(name string) bool { return !isKafkaGroupType(name) })
	}
	onlyKafkas := len(types) == len(req.TypesFilter)
	if len(types) == 0 || resp.ErrorCode != codeNone && !onlyKafkas {
		return nil
	}
	groups, code, err := u.listKafkaGroups(r.ClientID, types, req.StatesFilter)
	if onlyKafkas {
		resp.ErrorCode = code
	}
	for i := range groups {
		u.redirect(groups[i].Group) // tools go on to describe or delete these groups, and not all retry
	}
	resp.Groups = append(resp.Groups, groups...)
	return err
}
