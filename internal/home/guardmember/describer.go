package guardmember

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/coalesce"
)

// The bounds of one request.
const (
	maxDescribed    = 256 // groups
	describeTimeout = 5 * time.Second
)

// gatherShare is the part of [kafka.Directory.Patience] for which a request waits for further groups. Those that just miss it would lose
// a whole round trip.
const gatherShare = 100

// describer merges the lookups of coordinators into one request at a time, and likewise the descriptions of groups for each coordinator.
// It is safe for concurrent use.
type describer struct {
	directory    *kafka.Directory
	connections  *kafka.Connections
	coordinators sync.Map // addresses, by group
	queues       coalesce.Queues[queueKey, kmsg.Response]
}

type queueKey struct {
	api  kmsg.Key // FindCoordinator, DescribeGroups, ConsumerGroupDescribe or StreamsGroupDescribe
	addr string   // empty for FindCoordinator
}

func newDescriber(d *kafka.Directory, connections *kafka.Connections) *describer {
	return &describer{directory: d, connections: connections}
}

// request returns the response to a request that was sent after the call. It is shared, and may have other groups too.
func (d *describer) request(ctx context.Context, key queueKey, group string) (kmsg.Response, error) {
	return d.enqueue(key, group).Wait(ctx)
}

func (d *describer) enqueue(key queueKey, group string) *coalesce.Request[kmsg.Response] {
	limits := coalesce.Limits{InFlight: 1, Names: maxDescribed, Gather: d.directory.Patience(0) / gatherShare}
	return d.queues.Join(key, limits, func(groups []string) (kmsg.Response, error) { return d.send(key, groups) }, group)
}

func (d *describer) send(key queueKey, groups []string) (kmsg.Response, error) {
	ctx, cancel := d.directory.WithPatience(context.Background(), describeTimeout, 1)
	defer cancel()
	if key.api == kmsg.FindCoordinator {
		return d.directory.ClientFor(kafka.ForCoordinators).Request(ctx, &kmsg.FindCoordinatorRequest{CoordinatorKeys: groups})
	}
	if key.api == kmsg.DescribeGroups {
		return d.connections.To(key.addr).Request(ctx, &kmsg.DescribeGroupsRequest{Groups: groups})
	}
	if key.api == kmsg.StreamsGroupDescribe {
		return d.connections.To(key.addr).Request(ctx, &kmsg.StreamsGroupDescribeRequest{Groups: groups})
	}
	return d.connections.To(key.addr).Request(ctx, &kmsg.ConsumerGroupDescribeRequest{Groups: groups})
}
