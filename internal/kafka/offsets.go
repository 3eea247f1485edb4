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

// What [OffsetRequest].At may be instead of a time.
const (
	AtLatest   = int64(-1) // the high watermark
	AtEarliest = int64(-2) // the log start
)

// OffsetRequest asks for an offset of a partition.
type OffsetRequest struct {
	Topic     string
	ID        [16]byte // the topic that is meant; zero: whichever has the name
	Partition int32
	At        int64 // Unix milliseconds: the first record that is not older; or AtLatest, or AtEarliest
	Committed bool  // read_committed: AtLatest is the last stable offset
	Fenced    bool  // send the known leader epoch, so that a broker of another epoch refuses
}

// OffsetResponse answers an [OffsetRequest].
type OffsetResponse struct {
	Offset      int64 // the high watermark where no record is young enough
	LeaderEpoch int32 // -1: not told
	Err         error // why there is no answer, a *kerr.Error where Kafka said so; nil: there is one
}

// ListOffsets asks the leaders of partitions, and returns answers in the order of asks. Questions to one broker that are
// asked at one time share a request, and one broker's silence holds up only those who asked for its partitions, until ctx
// ends. Where a leader is not where it was known to be, the topic is asked for again, once.
func (d *Directory) ListOffsets(ctx context.Context, asks []OffsetRequest) []OffsetResponse {
	asks = d.realOffsets(asks)
	out := make([]OffsetResponse, len(asks))
	d.offsets.list(ctx, asks, out, indexes(len(asks)))
	var again []int
	for i := range out {
		if out[i].Err != nil && asks[i].Topic != "" && elsewhere(out[i].Err) {
			again = append(again, i)
		}
	}
	if again != nil && ctx.Err() == nil && d.RefreshTopics(ctx, namesOf(asks, again), nil) == nil {
		d.offsets.list(ctx, asks, out, again)
	}
	// Nothing is as young as was asked for: such a partition begins at its end.
	latest := make([]OffsetRequest, len(asks))
	var young []int
	for i := range out {
		if out[i].Err == nil && out[i].Offset < 0 && asks[i].At >= 0 {
			latest[i], young = asks[i], append(young, i)
			latest[i].At = AtLatest
		}
	}
	d.offsets.list(ctx, latest, out, young)
	return out
}

func indexes(n int) []int {
	which := make([]int, n)
	for i := range which {
		which[i] = i
	}
	return which
}

func namesOf(asks []OffsetRequest, which []int) []string {
	seen := make(map[string]bool)
	var names []string
	for _, i := range which {
		if !seen[asks[i].Topic] {
			seen[asks[i].Topic] = true
			names = append(names, asks[i].Topic)
		}
	}
	return names
}

// elsewhere says whether an error may come of a leader that has moved, or of a topic that is not known yet.
func elsewhere(err error) bool {
	known, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, errClosed)
	}
	switch known.Code {
	case kerr.NotLeaderForPartition.Code, kerr.LeaderNotAvailable.Code, kerr.ReplicaNotAvailable.Code, kerr.KafkaStorageError.Code,
		kerr.FencedLeaderEpoch.Code, kerr.UnknownLeaderEpoch.Code, kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code:
		return true
	}
	return false
}

// offsetAsker has one question under way to each broker, and one that gathers meanwhile: a batch without a timer.
type offsetAsker struct {
	d *Directory

	mu      sync.Mutex
	queues  map[int32]*offsetQueue // by broker
	closed  bool
	running sync.WaitGroup
}

type offsetQueue struct {
	waiting *offsetQuestion // nil: none
	asking  bool
}

// offsetQuestion is what several callers ask one broker.
type offsetQuestion struct {
	answers map[OffsetRequest]OffsetResponse // the keys have no ID: brokers are asked by name
	done    chan struct{}                    // closed when the answers are final
}

func (a *offsetAsker) init(d *Directory) {
	a.d = d
	a.queues = make(map[int32]*offsetQueue)
}

// close fails later questions and waits for those under way, whose context has ended.
func (a *offsetAsker) close() {
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	a.running.Wait()
}

// list asks for some of asks and puts the answers into their places of out.
func (a *offsetAsker) list(ctx context.Context, asks []OffsetRequest, out []OffsetResponse, which []int) {
	type part struct {
		question *offsetQuestion
		which    []int
	}
	byLeader := make(map[int32]*part)
	for _, i := range which {
		leader, err := a.leader(&asks[i])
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
		p.question = a.join(leader, asks, p.which)
	}
	for _, p := range byLeader {
		err := errClosed
		if p.question != nil {
			select {
			case <-p.question.done:
				err = nil
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		for _, i := range p.which {
			if err != nil {
				out[i] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: err}
				continue
			}
			out[i] = p.question.answers[asks[i].key()]
			if _, now := a.leader(&asks[i]); errors.Is(now, kerr.UnknownTopicID) {
				out[i] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: now} // the name passed on while it was asked for
			}
		}
	}
}

func (q OffsetRequest) key() OffsetRequest {
	q.ID = [16]byte{}
	return q
}

// leader returns the broker that leads the partition, as far as it is known.
func (a *offsetAsker) leader(q *OffsetRequest) (int32, error) {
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

// join adds to the question that waits for a broker, and sets one going when none is under way; nil after close.
func (a *offsetAsker) join(broker int32, asks []OffsetRequest, which []int) *offsetQuestion {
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
		q.waiting = &offsetQuestion{answers: make(map[OffsetRequest]OffsetResponse, len(which)), done: make(chan struct{})}
	}
	question := q.waiting
	for _, i := range which {
		k := asks[i].key()
		if _, twice := question.answers[k]; twice {
			continue
		}
		k.Topic = strings.Clone(k.Topic) // it may point into a request, which the question can outlive
		question.answers[k] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: errNoAnswer}
	}
	if !q.asking {
		q.asking = true
		a.running.Go(func() { a.run(broker, q) })
	}
	return question
}

var errNoAnswer = errors.New("the broker's answer leaves the partition out")

// run asks what waits until nothing does.
func (a *offsetAsker) run(broker int32, q *offsetQueue) {
	for {
		a.mu.Lock()
		question := q.waiting
		q.waiting = nil
		if question == nil {
			q.asking = false
			delete(a.queues, broker) // brokers come and go
			a.mu.Unlock()
			return
		}
		a.mu.Unlock()
		a.ask(broker, question)
		close(question.done)
	}
}

// ask asks a broker in as many requests as needed: one may name a partition only once, and has one isolation level.
func (a *offsetAsker) ask(broker int32, question *offsetQuestion) {
	type partition struct {
		topic string
		n     int32
	}
	open := make([]OffsetRequest, 0, len(question.answers))
	for q := range question.answers {
		open = append(open, q)
	}
	for len(open) > 0 {
		var now, later []OffsetRequest
		named := make(map[partition]bool, len(open))
		for _, q := range open {
			p := partition{q.Topic, q.Partition}
			if named[p] || len(now) == offsetsPerAsk || len(now) > 0 && q.Committed != now[0].Committed {
				later = append(later, q)
				continue
			}
			named[p] = true
			now = append(now, q)
		}
		err := a.request(broker, now, question.answers)
		for _, q := range now {
			if err != nil {
				question.answers[q] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: err}
			}
		}
		if open = later; err != nil {
			for _, q := range later { // it would not answer these either, and others wait
				question.answers[q] = OffsetResponse{Offset: -1, LeaderEpoch: -1, Err: err}
			}
			return
		}
	}
}

// offsetsPerAsk bounds the partitions of one request.
const offsetsPerAsk = 10_000

func (a *offsetAsker) request(broker int32, asks []OffsetRequest, answers map[OffsetRequest]OffsetResponse) error {
	ctx, cancel := context.WithTimeout(a.d.shutdown, RequestTimeout)
	defer cancel()
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	if asks[0].Committed {
		req.IsolationLevel = 1
	}
	at := make(map[string]int)
	asked := make(map[OffsetRequest]OffsetRequest, len(asks)) // by topic and partition
	for _, q := range asks {
		i, ok := at[q.Topic]
		if !ok {
			i = len(req.Topics)
			at[q.Topic] = i
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = q.Topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp, p.CurrentLeaderEpoch = q.Partition, q.At, -1
		if q.Fenced {
			if t, _ := a.d.topics.named(q.Topic); int(q.Partition) < len(t.epochs) {
				p.CurrentLeaderEpoch = t.epochs[q.Partition]
			}
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
		asked[OffsetRequest{Topic: q.Topic, Partition: q.Partition}] = q
	}
	resp, err := req.RequestWith(ctx, a.d.client.Broker(int(broker)))
	if err != nil {
		return fmt.Errorf("ask broker %d for offsets: %w", broker, err)
	}
	if resp.Version == 0 {
		return fmt.Errorf("ask broker %d for offsets: %w", broker, kerr.UnsupportedVersion) // lists segments, not offsets
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			q, ok := asked[OffsetRequest{Topic: t.Topic, Partition: p.Partition}]
			if !ok {
				continue // not asked for
			}
			ans := OffsetResponse{Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Err: kerr.ErrorForCode(p.ErrorCode)}
			if ans.Err == nil && ans.Offset < 0 && q.At < 0 {
				ans.Err = errNoAnswer // an end or a beginning is never negative
			}
			answers[q] = ans
		}
	}
	return nil
}
