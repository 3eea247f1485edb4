package migrate

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeGroups reports the groups of KIP-848 and KIP-1071 as missing. Each kind has a request of its own.

// modernQuery finds the states of groups that are not classic.
type modernQuery struct {
	request func(names []string) kmsg.Request
	take    func(r result, names []string, groups map[string]*Group)
}

// modernQueries are tried in turn, each for the groups that the earlier ones have not found. A broker lists all its groups or none, so
// the listing comes last. It finds a share group, and a group with a topic that the daemon's user may not describe.
var modernQueries = []modernQuery{
	{func(names []string) kmsg.Request { return &kmsg.ConsumerGroupDescribeRequest{Groups: names} }, takeConsumers},
	{func(names []string) kmsg.Request { return &kmsg.StreamsGroupDescribeRequest{Groups: names} }, takeStreams},
	{func([]string) kmsg.Request { return new(kmsg.ListGroupsRequest) }, takeListed},
}

// readModern reads groups that are not classic. It fetches their offsets again after each query, since members are read first.
func (r reading) readModern(ctx context.Context, broker kmsg.Requestor, names []string, groups map[string]*Group) {
	for _, query := range modernQueries {
		if len(names) == 0 {
			return
		}
		results := pipeline(ctx, broker, query.request(names), r.fetchRequest(names))
		failAll(names, groups, nil)
		query.take(results[0], names, groups)
		r.setOffsets(ctx, broker, results[1], names, groups)
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return groups[name].Exists })
	}
}

func takeConsumers(described result, _ []string, groups map[string]*Group) {
	if described.err != nil { // older brokers lack the API
		return
	}
	resp := described.resp.(*kmsg.ConsumerGroupDescribeResponse)
	for _, d := range resp.Groups {
		if g := groups[d.Group]; g != nil && d.ErrorCode == 0 {
			clientIDs := make(map[string]string)
			for _, m := range d.Members {
				clientIDs[m.MemberID] = m.ClientID
			}
			g.setState(d.State, clientIDs)
		}
	}
	noteConsumerMembers(resp, groups)
	setConsumerTopics(resp, groups)
}

func takeStreams(described result, _ []string, groups map[string]*Group) {
	if described.err != nil { // older brokers lack the API
		return
	}
	for _, d := range described.resp.(*kmsg.StreamsGroupDescribeResponse).Groups {
		if g := groups[d.Group]; g != nil && d.ErrorCode == 0 {
			clientIDs := make(map[string]string)
			for _, m := range d.Members {
				clientIDs[m.MemberID] = m.ClientID
			}
			g.setState(d.State, clientIDs)
		}
	}
}

func takeListed(listed result, names []string, groups map[string]*Group) {
	if listed.err != nil {
		failAll(names, groups, listed.err)
		return
	}
	resp := listed.resp.(*kmsg.ListGroupsResponse)
	failAll(names, groups, kerr.ErrorForCode(resp.ErrorCode))
	for _, l := range resp.Groups {
		if groups[l.Group] != nil && slices.Contains(names, l.Group) {
			groups[l.Group].setState(l.GroupState, nil)
		}
	}
}
