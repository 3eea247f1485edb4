package gateway

import "github.com/twmb/franz-go/pkg/kmsg"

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
		if id, ok := table.Coordinator(g.Group); !ok || id == u.broker {
			kept = append(kept, g)
		}
	}
	resp.Groups = kept
}
