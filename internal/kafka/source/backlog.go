package source

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// backlogConnections lets a broker prepare one response while the daemon receives another.
const backlogConnections = 2

// remoteWait is how long a broker may read from tiered storage. Before KIP-1018 the limit for that is the request's max_wait_ms. With a
// min_bytes of 0 the broker still does not wait for new records.
const remoteWait = 5 * time.Second

// backlog reads records that exist. Reads queue up while the connections are busy and then share a request: a batch without a timer.
type backlog struct {
	broker *broker
	wake   chan struct{}

	mu    sync.Mutex
	queue []*backlogRead
}

type backlogRead struct {
	*read
	cancelled <-chan struct{}
	done      chan cache.FetchResponse // capacity 1
	// first says that the batch does not fit the partition's limit, so that only the first place of a request returns it.
	first bool
}

func (b *backlog) init(of *broker) {
	b.broker, b.wake = of, make(chan struct{}, backlogConnections)
}

func (b *backlog) read(ctx context.Context, at *read) cache.FetchResponse {
	r := &backlogRead{read: at, cancelled: ctx.Done(), done: make(chan cache.FetchResponse, 1)}
	b.mu.Lock()
	b.queue = append(b.queue, r)
	b.mu.Unlock()
	await.Signal(b.wake)
	select {
	case resp := <-r.done:
		return resp
	case <-ctx.Done():
	case <-b.broker.source.ctx.Done():
	}
	return failure(codeNotLeader)
}

// run serves one connection until the source is closed.
func (b *backlog) run() {
	c := b.broker.newConn()
	defer c.close()
	for c.idle(b.broker.source.ctx, b.wake) {
		for req, reads := b.next(); req != nil; req, reads = b.next() {
			b.complete(reads, b.broker.fetch(c, req))
		}
	}
}

// next takes the oldest read from the queue, and all others that fit into its request. It returns nil if the queue is empty.
func (b *backlog) next() (req *kmsg.FetchRequest, reads []*backlogRead) {
	b.mu.Lock()
	defer b.mu.Unlock()
	named := map[topicPartition]bool{}
	room := int32(maxResponseBytes)
	b.queue = slices.DeleteFunc(b.queue, func(r *backlogRead) bool {
		select {
		case <-r.cancelled:
			return true
		default:
		}
		key := topicPartition{r.Topic, r.Partition}
		if req != nil && (r.first || r.committed != reads[0].committed || r.maxBytes > room || named[key]) {
			return false
		}
		limit := b.broker.source.sizes.limit(r.Log, r.offset, r.maxBytes)
		if req == nil {
			req = newFetchRequest(r.committed)
			req.MinBytes, req.MaxWaitMillis = 0, int32(remoteWait.Milliseconds())
		} else if limit < split.HeaderBytes || limit > room {
			return false
		}
		addPartition(req, r.Log, r.offset, r.epoch, limit)
		reads = append(reads, r)
		named[key] = true
		room -= limit
		return true
	})
	if len(b.queue) > 0 {
		await.Signal(b.wake) // for the other connection
	}
	return req, reads
}

// complete delivers a response, which is nil if the request failed, and queues the reads again that it has left without a batch.
func (b *backlog) complete(reads []*backlogRead, resp *kmsg.FetchResponse) {
	if resp == nil || resp.ErrorCode != 0 {
		b.fail(reads, resp)
		return
	}
	names := topicNames{}
	for _, r := range reads {
		names[r.TopicID] = r.Topic
	}
	partitions := make(map[topicPartition]*kmsg.FetchResponseTopicPartition, len(reads))
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			partitions[topicPartition{names.of(t), t.Partitions[j].Partition}] = &t.Partitions[j]
		}
	}
	var again []*backlogRead
	for i, r := range reads {
		p := partitions[topicPartition{r.Topic, r.Partition}]
		switch {
		case p == nil && i == 0 && resp.ThrottleMillis == 0:
			r.done <- failure(codeNotLeader)
		case p == nil: // a throttled response is empty, and the connection waits before its next request
			again = append(again, r)
		case !b.deliver(r, responseOf(p, r.epoch), i == 0):
			r.first, again = true, append(again, r)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = slices.Insert(b.queue, 0, again...)
}

// deliver completes a read, unless it lacks a batch that the first place of a request would have got.
func (b *backlog) deliver(r *backlogRead, resp cache.FetchResponse, first bool) bool {
	if found := split.ExtentOf(resp.Records); found.LastSize > 0 {
		resp.Next = found.Next
		b.broker.source.sizes.note(r.Log, r.offset, found)
	} else if !first && resp.Code == 0 && (len(resp.Records) > 0 || r.offset < logEnd(&resp, r.committed)) {
		return false
	}
	r.done <- resp
	return true
}

// fail ends the reads of a request. Without a response it ends the queued ones too, which would each wait for the same timeout.
func (b *backlog) fail(reads []*backlogRead, resp *kmsg.FetchResponse) {
	code := codeNotLeader
	if resp != nil {
		code = resp.ErrorCode
	} else {
		b.mu.Lock()
		reads, b.queue = append(reads, b.queue...), nil
		b.mu.Unlock()
	}
	for _, r := range reads {
		r.done <- failure(code)
	}
}
