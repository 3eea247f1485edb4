package groups

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/wire"
)

// batch describes a request that names several groups. E is an entry of the request, and R one of the response.
type batch[E, R any] struct {
	entries *[]E // in the request
	group   func(E) string
	results func(kmsg.Response) *[]R
	fields  func(*R) (group string, code *int16)
	// missing reports whether a home has not found a group. nil: Kafka is not asked for the groups that the daemon lacks.
	missing func(*R) bool
	// own reports whether the daemon serves a group although its route leads to Kafka. It may be nil.
	own func(group string) bool
}

// permitBatch divides a request among the homes of its groups.
func (cn *Conn) permitBatch(req *wire.Request) (wire.Permission, error) {
	itself := func(group string) string { return group }
	notFound := kerr.GroupIDNotFound.Code
	switch msg := req.Msg.(type) {
	case *kmsg.OffsetFetchRequest:
		type result = kmsg.OffsetFetchResponseGroup
		return batch[kmsg.OffsetFetchRequestGroup, result]{
			entries: &msg.Groups,
			group:   func(g kmsg.OffsetFetchRequestGroup) string { return g.Group },
			results: func(r kmsg.Response) *[]result { return &r.(*kmsg.OffsetFetchResponse).Groups },
			fields:  func(g *result) (string, *int16) { return g.Group, &g.ErrorCode },
		}.permit(cn, req)
	case *kmsg.DescribeGroupsRequest:
		type result = kmsg.DescribeGroupsResponseGroup
		return batch[string, result]{
			entries: &msg.Groups,
			group:   itself,
			results: func(r kmsg.Response) *[]result { return &r.(*kmsg.DescribeGroupsResponse).Groups },
			fields:  func(g *result) (string, *int16) { return g.Group, &g.ErrorCode },
			missing: func(g *result) bool {
				return g.ErrorCode == notFound || g.ErrorCode == errcode.None && g.State == "Dead"
			},
		}.permit(cn, req)
	case *kmsg.ConsumerGroupDescribeRequest:
		type result = kmsg.ConsumerGroupDescribeResponseGroup
		return batch[string, result]{
			entries: &msg.Groups,
			group:   itself,
			results: func(r kmsg.Response) *[]result { return &r.(*kmsg.ConsumerGroupDescribeResponse).Groups },
			fields:  func(g *result) (string, *int16) { return g.Group, &g.ErrorCode },
			missing: func(g *result) bool { return g.ErrorCode == notFound },
		}.permit(cn, req)
	case *kmsg.StreamsGroupDescribeRequest:
		type result = kmsg.StreamsGroupDescribeResponseGroup
		return batch[string, result]{
			entries: &msg.Groups,
			group:   itself,
			results: func(r kmsg.Response) *[]result { return &r.(*kmsg.StreamsGroupDescribeResponse).Groups },
			fields:  func(g *result) (string, *int16) { return g.Group, &g.ErrorCode },
		}.permit(cn, req)
	case *kmsg.DeleteGroupsRequest:
		type result = kmsg.DeleteGroupsResponseGroup
		return batch[string, result]{
			entries: &msg.Groups,
			group:   itself,
			results: func(r kmsg.Response) *[]result { return &r.(*kmsg.DeleteGroupsResponse).Groups },
			fields:  func(g *result) (string, *int16) { return g.Group, &g.ErrorCode },
			missing: func(g *result) bool { return g.ErrorCode == notFound },
			own:     cn.cfg.Homes.DeletesCopy,
		}.permit(cn, req)
	}
	return cn.permitOwn(req)
}

func (b batch[E, R]) permit(cn *Conn, req *wire.Request) (wire.Permission, error) {
	all := *b.entries
	parts := map[transit.Route][]E{}
	unstored := map[string]E{}
	for _, e := range all {
		route := cn.service.Route(b.group(e))
		if (route.Kafka || route.New) && b.own != nil && b.own(b.group(e)) {
			route = transit.Route{}
		}
		home := transit.Route{Kafka: route.Kafka, Unknown: route.Unknown}
		parts[home] = append(parts[home], e)
		if route.New && b.missing != nil {
			unstored[b.group(e)] = e
		}
	}
	if len(parts[transit.Route{}]) == len(all) && len(unstored) == 0 {
		return cn.permitOwn(req)
	}
	var resp kmsg.Response
	var results []R
	for _, home := range []transit.Route{{}, {Unknown: true}, {Kafka: true}} { // Kafka's response is the last, for its throttle time
		if parts[home] == nil {
			continue
		}
		*b.entries = parts[home]
		var err error
		if resp, err = (&groupHomes{cn: cn, req: req}).Send(home, req.Msg); err != nil {
			return wire.Permission{}, err
		}
		results = append(results, *b.results(resp)...)
	}
	if len(parts) > 1 {
		b.sort(results, all)
	}
	*b.results(resp) = results
	return wire.Permission{Resp: resp}, b.findOnKafka(cn, req, results, unstored)
}

// sort puts results into the order of the request's entries.
func (b batch[E, R]) sort(results []R, entries []E) {
	positions := make(map[string]int, len(entries))
	for i, e := range entries {
		positions[b.group(e)] = i
	}
	position := func(r R) int {
		group, _ := b.fields(&r)
		return positions[group]
	}
	slices.SortStableFunc(results, func(x, y R) int { return cmp.Compare(position(x), position(y)) })
}

// findOnKafka repeats a request at Kafka for the groups that no member has brought to the daemon. The daemon's result stands unless
// Kafka has the group, or another broker is its coordinator.
func (b batch[E, R]) findOnKafka(cn *Conn, req *wire.Request, results []R, unstored map[string]E) error {
	missing := map[string]*R{}
	*b.entries = nil
	for i := range results {
		group, _ := b.fields(&results[i])
		if e, ok := unstored[group]; ok && b.missing(&results[i]) {
			missing[group] = &results[i]
			*b.entries = append(*b.entries, e)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	resp, err := cn.askKafka(req.ClientID, req.Msg, messages.BrokerReadTimeout)
	if err != nil {
		return err
	}
	var elsewhere []string
	for _, found := range *b.results(resp) {
		switch group, code := b.fields(&found); {
		case missing[group] == nil || b.missing(&found):
		case *code == errcode.None, *code == kerr.NonEmptyGroup.Code, *code == kerr.TopicAuthorizationFailed.Code:
			*missing[group] = found
		case *code == errcode.NotCoordinator && cn.client.Library().RetriesAdmin:
			elsewhere = append(elsewhere, group)
		}
	}
	redirected, err := cn.redirectElsewhere(req.ClientID, elsewhere)
	for _, group := range redirected {
		_, code := b.fields(missing[group])
		*code = errcode.NotCoordinator
	}
	return err
}
