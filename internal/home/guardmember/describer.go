package guardmember

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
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

	mu     sync.Mutex
	queues map[queueKey][]*describe // an entry exists while a goroutine serves it
}

type queueKey struct {
	api  kmsg.Key // FindCoordinator, DescribeGroups or ConsumerGroupDescribe
	addr string   // empty for FindCoordinator
}

// describe is one merged request.
type describe struct {
	groups []string // distinct; fixed once it has left its queue
	done   chan struct{}

	// Valid after done:
	resp kmsg.Response
	err  error
}

func newDescriber(d *kafka.Directory, connections *kafka.Connections) *describer {
	return &describer{directory: d, connections: connections, queues: make(map[queueKey][]*describe)}
}

// request returns the response to a request that was sent after the call. It is shared, and may have other groups too.
func (d *describer) request(ctx context.Context, key queueKey, group string) (kmsg.Response, error) {
	merged := d.enqueue(key, group)
	select {
	case <-merged.done:
		return merged.resp, merged.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (d *describer) enqueue(key queueKey, group string) *describe {
	d.mu.Lock()
	defer d.mu.Unlock()
	queue, served := d.queues[key]
	if !served {
		go d.serve(key)
	}
	if i := slices.IndexFunc(queue, func(merged *describe) bool { return slices.Contains(merged.groups, group) }); i >= 0 {
		return queue[i]
	}
	if len(queue) == 0 || len(queue[len(queue)-1].groups) == maxDescribed {
		queue = append(queue, &describe{done: make(chan struct{})})
		d.queues[key] = queue
	}
	last := queue[len(queue)-1]
	last.groups = append(last.groups, group)
	return last
}

// serve ends when its queue is empty.
func (d *describer) serve(key queueKey) {
	time.Sleep(d.directory.Patience(0) / gatherShare)
	for merged := d.dequeue(key); merged != nil; merged = d.dequeue(key) {
		merged.resp, merged.err = d.send(key, merged.groups)
		close(merged.done)
	}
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
	return d.connections.To(key.addr).Request(ctx, &kmsg.ConsumerGroupDescribeRequest{Groups: groups})
}

func (d *describer) dequeue(key queueKey) *describe {
	d.mu.Lock()
	defer d.mu.Unlock()
	queue := d.queues[key]
	if len(queue) == 0 {
		delete(d.queues, key)
		return nil
	}
	d.queues[key] = queue[1:]
	return queue[0]
}
