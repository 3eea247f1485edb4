package gateway

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/wire"
)

// batch describes a request that names several groups. E is an entry of the request, and R one of the response.
type batch[E, R any] struct {
	entries *[]E // in the request
	group   func(E) string
	results func(kmsg.Response) *[]R
	groupOf func(R) string
}

// permitBatch divides a request among the homes of its groups.
func (u *upstream) permitBatch(req *wire.Request) (wire.Permission, error) {
	itself := func(group string) string { return group }
	switch msg := req.Msg.(type) {
	case *kmsg.OffsetFetchRequest:
		type result = kmsg.OffsetFetchResponseGroup
		return batch[kmsg.OffsetFetchRequestGroup, result]{
			&msg.Groups, func(g kmsg.OffsetFetchRequestGroup) string { return g.Group },
			func(r kmsg.Response) *[]result { return &r.(*kmsg.OffsetFetchResponse).Groups }, func(g result) string { return g.Group },
		}.permit(u, req)
	case *kmsg.DescribeGroupsRequest:
		type result = kmsg.DescribeGroupsResponseGroup
		return batch[string, result]{
			&msg.Groups, itself,
			func(r kmsg.Response) *[]result { return &r.(*kmsg.DescribeGroupsResponse).Groups }, func(g result) string { return g.Group },
		}.permit(u, req)
	case *kmsg.ConsumerGroupDescribeRequest:
		type result = kmsg.ConsumerGroupDescribeResponseGroup
		return batch[string, result]{
			&msg.Groups, itself,
			func(r kmsg.Response) *[]result { return &r.(*kmsg.ConsumerGroupDescribeResponse).Groups }, func(g result) string { return g.Group },
		}.permit(u, req)
	case *kmsg.StreamsGroupDescribeRequest:
		type result = kmsg.StreamsGroupDescribeResponseGroup
		return batch[string, result]{
			&msg.Groups, itself,
			func(r kmsg.Response) *[]result { return &r.(*kmsg.StreamsGroupDescribeResponse).Groups }, func(g result) string { return g.Group },
		}.permit(u, req)
	case *kmsg.DeleteGroupsRequest:
		type result = kmsg.DeleteGroupsResponseGroup
		return batch[string, result]{
			&msg.Groups, itself,
			func(r kmsg.Response) *[]result { return &r.(*kmsg.DeleteGroupsResponse).Groups }, func(g result) string { return g.Group },
		}.permit(u, req)
	}
	return u.permitOwn(req)
}

func (b batch[E, R]) permit(u *upstream, req *wire.Request) (wire.Permission, error) {
	all := *b.entries
	parts := map[transit.Route][]E{}
	for _, e := range all {
		route := u.srv.route(b.group(e))
		home := transit.Route{Kafka: route.Kafka, Unknown: route.Unknown}
		parts[home] = append(parts[home], e)
	}
	if len(parts[transit.Route{}]) == len(all) {
		return u.permitOwn(req)
	}
	var resp kmsg.Response
	var results []R
	for _, home := range []transit.Route{{}, {Unknown: true}, {Kafka: true}} { // Kafka's response is the last, for its throttle time
		if parts[home] == nil {
			continue
		}
		*b.entries = parts[home]
		var err error
		if resp, err = (&groupHomes{u: u, req: req}).Send(home, req.Msg); err != nil {
			return wire.Permission{}, err
		}
		results = append(results, *b.results(resp)...)
	}
	position := make(map[string]int, len(all))
	for i, e := range all {
		position[b.group(e)] = i
	}
	slices.SortStableFunc(results, func(x, y R) int { return cmp.Compare(position[b.groupOf(x)], position[b.groupOf(y)]) })
	*b.results(resp) = results
	return wire.Permission{Resp: resp}, nil
}

// nameKafkaCoordinators replaces the entries of a lookup whose groups have Kafka as their home by Kafka's own.
func (u *upstream) nameKafkaCoordinators(clientID string, req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) error {
	part := *req
	part.CoordinatorKeys = slices.DeleteFunc(slices.Clone(req.CoordinatorKeys), func(key string) bool { return !u.srv.route(key).Kafka })
	single := req.Version < findBatched && u.srv.route(req.CoordinatorKey).Kafka
	if req.CoordinatorType != coordinatorGroup || !single && len(part.CoordinatorKeys) == 0 {
		return nil
	}
	msg, err := u.tryRoundTrip(clientID, &part, brokerReadTimeout)
	if err != nil {
		return err
	}
	if msg == nil {
		refusal, _ := refuseFindCoordinator(u, &part) // it never fails
		msg = refusal.Resp
	}
	found := msg.(*kmsg.FindCoordinatorResponse)
	u.srv.dir.advertiseCoordinators(found)
	byKey := make(map[string]kmsg.FindCoordinatorResponseCoordinator, len(found.Coordinators))
	for _, c := range found.Coordinators {
		byKey[c.Key] = c
	}
	for i := range resp.Coordinators {
		if c, ok := byKey[resp.Coordinators[i].Key]; ok {
			resp.Coordinators[i] = c
		}
	}
	if single {
		*resp = *found
	}
	return nil
}
