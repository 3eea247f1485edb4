package guardmember

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// The bounds of one request.
const (
	maxDescribed    = 256 // groups
	describeTimeout = 5 * time.Second
)

// describer merges the descriptions of groups into one request at a time for each coordinator. A broker serves a connection's requests in
// turn, so the polls of many hand-overs would hold up all other steps. It is safe for concurrent use.
type describer struct {
	directory *kafka.Directory

	mu           sync.Mutex
	coordinators map[string]int32         // by group, as of its last description; a slow broker then delays only its own groups
	queues       map[queueKey][]*describe // an entry exists while a goroutine serves it
}

type queueKey struct {
	api    kmsg.Key
	broker int32 // -1: not known
}

// describe is one merged request.
type describe struct {
	groups []string // distinct; fixed once it has left its queue
	done   chan struct{}
	shards []kgo.ResponseShard // valid after done
}

func newDescriber(d *kafka.Directory) *describer {
	return &describer{directory: d, coordinators: make(map[string]int32), queues: make(map[queueKey][]*describe)}
}

// request returns the response to a DescribeGroups or ConsumerGroupDescribe that was sent after the call. It is shared, and may have
// other groups too.
func (d *describer) request(ctx context.Context, api kmsg.Key, group string) (kmsg.Response, error) {
	merged := d.enqueue(api, group)
	select {
	case <-merged.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for _, shard := range merged.shards {
		if slices.Contains(*groupsOf(shard.Req), group) {
			d.mu.Lock()
			d.coordinators[group] = shard.Meta.NodeID
			d.mu.Unlock()
			return shard.Resp, shard.Err
		}
	}
	return nil, errGroupOmitted
}

func groupsOf(req kmsg.Request) *[]string {
	if classic, ok := req.(*kmsg.DescribeGroupsRequest); ok {
		return &classic.Groups
	}
	return &req.(*kmsg.ConsumerGroupDescribeRequest).Groups
}

func (d *describer) enqueue(api kmsg.Key, group string) *describe {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := queueKey{api, -1}
	if broker, known := d.coordinators[group]; known {
		key.broker = broker
	}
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
	for merged := d.dequeue(key); merged != nil; merged = d.dequeue(key) {
		req := key.api.Request()
		*groupsOf(req) = merged.groups
		ctx, cancel := context.WithTimeout(context.Background(), d.directory.Patience(describeTimeout))
		merged.shards = d.directory.ClientFor(kafka.ForDescriptions).RequestSharded(ctx, req)
		cancel()
		close(merged.done)
	}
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

func (d *describer) forget(group string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.coordinators, group)
}
