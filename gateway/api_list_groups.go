package gateway

import "github.com/twmb/franz-go/pkg/kmsg"

// Review implements wire.Upstream.
func (l *link) Review(resp kmsg.Response) {
	if list, ok := resp.(*kmsg.ListGroupsResponse); ok {
		l.keepOwnGroups(list)
	}
}

// keepOwnGroups leaves out of a list of groups those that another port's list has, so that a client that asks every broker and
// merges the answers sees each group once. Without a broker to stand for the coordinator, and on the bootstrap port, the
// list is whole.
func (l *link) keepOwnGroups(resp *kmsg.ListGroupsResponse) {
	table := l.srv.dir.Table()
	if l.broker < 0 || len(table.IDs()) == 0 {
		return
	}
	kept := resp.Groups[:0]
	for _, g := range resp.Groups {
		if id, ok := table.Coordinator(g.Group); !ok || id == l.broker {
			kept = append(kept, g)
		}
	}
	resp.Groups = kept
}
