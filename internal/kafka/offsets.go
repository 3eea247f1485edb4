package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Special values of [OffsetRequest].At.
const (
	AtLatest   = int64(-1) // the high watermark
	AtEarliest = int64(-2) // the log start
)

// OffsetRequest is the part of a ListOffsets request for one partition.
type OffsetRequest struct {
	Topic     string
	ID        [16]byte // the topic's id; zero: any topic of that name
	Partition int32
	At        int64 // Unix milliseconds: the first record at or after that time; or AtLatest, or AtEarliest
	Committed bool  // read_committed: AtLatest is the last stable offset
	Fenced    bool  // send the known leader epoch, so that a broker of another epoch refuses
}

// OffsetResponse is the result of an [OffsetRequest].
type OffsetResponse struct {
	Offset      int64 // the high watermark if no record is recent enough
	LeaderEpoch int32 // -1: unknown
	Err         error // a *kerr.Error if it is from Kafka
}

// ListOffsets sends the requests to the partitions' leaders, and returns the responses in the same order. Concurrent calls share one
// request to each broker. A broker that does not respond delays only the callers that need it, until their ctx ends. If a leader has
// moved, the topic is refreshed and the request repeated, once.
func (d *Directory) ListOffsets(ctx context.Context, requests []OffsetRequest) []OffsetResponse {
	requests = d.realOffsets(requests)
	out := make([]OffsetResponse, len(requests))
	d.offsets.list(ctx, requests, out, indexes(len(requests)))
	var again []int
	for i := range out {
		if out[i].Err != nil && requests[i].Topic != "" && staleMetadata(out[i].Err) {
			again = append(again, i)
		}
	}
	if again != nil && ctx.Err() == nil && d.RefreshTopics(ctx, namesOf(requests, again), nil) == nil {
		d.offsets.list(ctx, requests, out, again)
	}
	// A partition without a record at or after the requested time yields its log end offset.
	latest := make([]OffsetRequest, len(requests))
	var withoutRecord []int
	for i := range out {
		if out[i].Err == nil && out[i].Offset < 0 && requests[i].At >= 0 {
			latest[i], withoutRecord = requests[i], append(withoutRecord, i)
			latest[i].At = AtLatest
		}
	}
	d.offsets.list(ctx, latest, out, withoutRecord)
	return out
}

func indexes(n int) []int {
	which := make([]int, n)
	for i := range which {
		which[i] = i
	}
	return which
}

func namesOf(requests []OffsetRequest, which []int) []string {
	seen := make(map[string]bool)
	var names []string
	for _, i := range which {
		if !seen[requests[i].Topic] {
			seen[requests[i].Topic] = true
			names = append(names, requests[i].Topic)
		}
	}
	return names
}

// staleMetadata reports whether an error may be due to a leader that has moved, or to a topic that is not cached yet.
func staleMetadata(err error) bool {
	kafkaErr, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, errClosed)
	}
	switch kafkaErr.Code {
	case kerr.NotLeaderForPartition.Code, kerr.LeaderNotAvailable.Code, kerr.ReplicaNotAvailable.Code, kerr.KafkaStorageError.Code,
		kerr.FencedLeaderEpoch.Code, kerr.UnknownLeaderEpoch.Code, kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code:
		return true
	}
	return false
}

// offsetBatcher keeps one batch in flight to each broker, and collects the next one meanwhile. This batches without a timer.
type offsetBatcher struct {
	d *Directory

	mu      sync.Mutex
	queues  map[int32]*offsetQueue // by broker
	closed  bool
	running sync.WaitGroup
}

type offsetQueue struct {
	waiting  *offsetBatch // nil: none
	inFlight bool
}

// offsetBatch holds the requests of several callers to one broker.
type offsetBatch struct {
	responses map[OffsetRequest]OffsetResponse // the keys have no ID: ListOffsets identifies topics by name
	done      chan struct{}                    // closed when the responses are final
}

// wait returns nil once the responses are final, even if ctx has ended while the caller waited for another broker.
func (b *offsetBatch) wait(ctx context.Context) error {
	select {
	case <-b.done:
	case <-ctx.Done():
	}
	select {
	case <-b.done:
		return nil
	default:
		return ctx.Err()
	}
}

func (a *offsetBatcher) init(d *Directory) {
	a.d = d
	a.queues = make(map[int32]*offsetQueue)
}

// close fails later requests and waits for those in flight, whose context has ended.
func (a *offsetBatcher) close() {
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	a.running.Wait()
}

// list sends the requests at the indexes in which, and stores the responses at the same indexes of out.
func (a *offsetBatcher) list(ctx context.Context, requests []OffsetRequest, out []OffsetResponse, which []int) {
	type part struct {
		batch *offsetBatch
		which []int
	}
	byLeader := make(map[int32]*part)
	for _, i := range which {
		leader, err := a.leader(&requests[i])
		if err != nil {
			out[i] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: err}
			continue
		}
		p := byLeader[leader]
		if p == nil {
			p = new(part)
			byLeader[leader] = p
		}
		p.which = append(p.which, i)
	}
	for leader, p := range byLeader {
		p.batch = a.join(leader, requests, p.which)
	}
	for _, p := range byLeader {
		err := errClosed
		if p.batch != nil {
			err = p.batch.wait(ctx)
		}
		for _, i := range p.which {
			if err != nil {
				out[i] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: err}
				continue
			}
			out[i] = p.batch.responses[requests[i].key()]
			if _, now := a.leader(&requests[i]); errors.Is(now, kerr.UnknownTopicID) {
				out[i] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: now} // the topic was recreated during the request
			}
		}
	}
}

func (q OffsetRequest) key() OffsetRequest {
	q.ID = [16]byte{}
	return q
}

// leader returns the broker that leads the partition, as far as it is known.
func (a *offsetBatcher) leader(q *OffsetRequest) (int32, error) {
	c := &a.d.topics
	c.mu.RLock()
	t, ok := c.byName[q.Topic]
	c.mu.RUnlock()
	switch {
	case !ok || q.Partition < 0 || int(q.Partition) >= len(t.leaders):
		return 0, kerr.UnknownTopicOrPartition
	case q.ID != ([16]byte{}) && t.id != ([16]byte{}) && q.ID != t.id:
		return 0, kerr.UnknownTopicID
	case t.leaders[q.Partition] < 0:
		return 0, kerr.LeaderNotAvailable
	}
	return t.leaders[q.Partition], nil
}

// join adds requests to the next batch of a broker, and starts to send if no batch is in flight. It returns nil after close.
func (a *offsetBatcher) join(broker int32, requests []OffsetRequest, which []int) *offsetBatch {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return nil
	}
	q := a.queues[broker]
	if q == nil {
		q = new(offsetQueue)
		a.queues[broker] = q
	}
	if q.waiting == nil {
		q.waiting = &offsetBatch{responses: make(map[OffsetRequest]OffsetResponse, len(which)), done: make(chan struct{})}
	}
	batch := q.waiting
	for _, i := range which {
		k := requests[i].key()
		if _, twice := batch.responses[k]; twice {
			continue
		}
		k.Topic = strings.Clone(k.Topic) // it may point into a client's request, which the batch can outlive
		batch.responses[k] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: errNoOffset}
	}
	if !q.inFlight {
		q.inFlight = true
		a.running.Go(func() { a.run(broker, q) })
	}
	return batch
}

var errNoOffset = errors.New("the broker's response omits the partition")

// run sends a broker's batches until none is waiting.
func (a *offsetBatcher) run(broker int32, q *offsetQueue) {
	for {
		a.mu.Lock()
		batch := q.waiting
		q.waiting = nil
		if batch == nil {
			q.inFlight = false
			delete(a.queues, broker) // brokers come and go
			a.mu.Unlock()
			return
		}
		a.mu.Unlock()
		a.send(broker, batch)
		close(batch.done)
	}
}

// send sends a batch in as many ListOffsets requests as needed: each may name a partition only once, and has one isolation level.
func (a *offsetBatcher) send(broker int32, batch *offsetBatch) {
	type partition struct {
		topic string
		n     int32
	}
	open := make([]OffsetRequest, 0, len(batch.responses))
	for q := range batch.responses {
		open = append(open, q)
	}
	for len(open) > 0 {
		var now, later []OffsetRequest
		named := make(map[partition]bool, len(open))
		for _, q := range open {
			p := partition{q.Topic, q.Partition}
			if named[p] || len(now) == offsetsPerRequest || len(now) > 0 && q.Committed != now[0].Committed {
				later = append(later, q)
				continue
			}
			named[p] = true
			now = append(now, q)
		}
		err := a.request(broker, now, batch.responses)
		for _, q := range now {
			if err != nil {
				batch.responses[q] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: err}
			}
		}
		if open = later; err != nil {
			for _, q := range later { // the broker would fail these too, and other callers wait
				batch.responses[q] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: err}
			}
			return
		}
	}
}

// offsetsPerRequest bounds the partitions of one request.
const offsetsPerRequest = 10_000

func (a *offsetBatcher) request(broker int32, requests []OffsetRequest, responses map[OffsetRequest]OffsetResponse) error {
	ctx, cancel := context.WithTimeout(a.d.shutdown, a.d.Patience(RequestTimeout))
	defer cancel()
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	if requests[0].Committed {
		req.IsolationLevel = 1
	}
	at := make(map[string]int)
	requested := make(map[OffsetRequest]OffsetRequest, len(requests)) // by topic and partition
	for _, q := range requests {
		i, ok := at[q.Topic]
		if !ok {
			i = len(req.Topics)
			at[q.Topic] = i
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = q.Topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = q.Partition
		p.Timestamp = q.At
		p.CurrentLeaderEpoch = -1
		if q.Fenced {
			if t, _ := a.d.topics.named(q.Topic); int(q.Partition) < len(t.epochs) {
				p.CurrentLeaderEpoch = t.epochs[q.Partition]
			}
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
		requested[OffsetRequest{Topic: q.Topic, Partition: q.Partition}] = q
	}
	resp, err := req.RequestWith(ctx, a.d.client.Broker(int(broker)))
	if err != nil {
		return fmt.Errorf("cannot list offsets at broker %d: %w", broker, err)
	}
	if resp.Version == 0 {
		return fmt.Errorf("cannot list offsets at broker %d: %w", broker, kerr.UnsupportedVersion) // lists segments, not offsets
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			q, ok := requested[OffsetRequest{Topic: t.Topic, Partition: p.Partition}]
			if !ok {
				continue // not requested
			}
			response := OffsetResponse{Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Err: kerr.ErrorForCode(p.ErrorCode)}
			if response.Err == nil && response.Offset < 0 && q.At < 0 {
				response.Err = errNoOffset // a log start or end offset is never negative
			}
			responses[q] = response
		}
	}
	return nil
}
