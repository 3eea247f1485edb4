package kafka

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// ViewSource reads the topics behind views, and transaction markers, with the daemon's own login. A broker answers the requests of a connection one after
// another, so a read that waits at the end of a log needs a connection of its own: each read has a client to itself, and clients
// are used again.
type ViewSource struct {
	dir *Directory

	mu   sync.Mutex
	free []freeClient // the one that was used last comes last
	stop bool
}

const codeNotLeader = int16(6) // NOT_LEADER_OR_FOLLOWER

type freeClient struct {
	client *kgo.Client
	since  time.Time
}

// clientIdle is how long a client that nobody reads with is kept.
const clientIdle = time.Minute

// NewViewSource returns a source that reads from the directory's cluster.
func NewViewSource(d *Directory) *ViewSource { return &ViewSource{dir: d} }

func (s *ViewSource) take() (*kgo.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.free); n > 0 {
		c := s.free[n-1].client
		s.free = s.free[:n-1]
		return c, nil
	}
	return newClient(s.dir.cfg.Seeds, s.dir.cfg.Security, s.dir.log)
}

func (s *ViewSource) give(c *kgo.Client) {
	now := time.Now()
	s.mu.Lock()
	var old []freeClient
	if s.stop {
		old = []freeClient{{client: c}}
	} else {
		s.free = append(s.free, freeClient{c, now})
		n := slices.IndexFunc(s.free, func(f freeClient) bool { return now.Sub(f.since) < clientIdle })
		old = slices.Clone(s.free[:n])
		s.free = slices.Delete(s.free, 0, n)
	}
	s.mu.Unlock()
	for _, f := range old {
		f.client.Close()
	}
}

// Close ends the clients; no read is under way.
func (s *ViewSource) Close() {
	s.mu.Lock()
	free := s.free
	s.free, s.stop = nil, true
	s.mu.Unlock()
	for _, f := range free {
		f.client.Close()
	}
}

// Request sends a request that may take long to a broker, on a connection that nothing else waits for.
func (s *ViewSource) Request(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	c, err := s.take()
	if err != nil {
		return nil, err
	}
	defer s.give(c)
	return c.Broker(int(broker)).Request(ctx, req)
}

// Fetch implements cache.Source.
func (s *ViewSource) Fetch(ctx context.Context, q cache.FetchRequest) (a cache.FetchResponse) {
	c, err := s.take()
	if err != nil {
		return cache.FetchResponse{Code: codeNotLeader}
	}
	defer s.give(c)
	if s.metadataDue(q.Topic) {
		_, _ = s.dir.topics.join([]string{q.Topic}, nil) // for LeaderEpoch; the read does not wait for it
	}
	s.atLeader(ctx, q.Topic, func() int16 {
		a = s.fetch(ctx, c, &q)
		return a.Code
	})
	return a
}

// atLeader repeats a request, which returns Kafka's code, while the leader of its partition may have moved.
func (s *ViewSource) atLeader(ctx context.Context, topic string, request func() int16) {
	code := request()
	for end := time.Now().Add(leaderWait); code != 0 && retriable(code) && ctx.Err() == nil; {
		if s.dir.RefreshTopics(ctx, []string{topic}, nil) == nil {
			code = request()
		}
		if code != codeNotLeader || !time.Now().Before(end) || !Sleep(ctx, leaderPause) {
			break
		}
	}
}

// When the broker of a leader dies, Kafka takes seconds (broker.session.timeout.ms, 9 s) to name another one. Clients learn nothing from an error
// meanwhile, and kafkajs joins its group again at each, so their fetches end without records instead.
const (
	leaderWait  = 15 * time.Second
	leaderPause = 100 * time.Millisecond
)

func retriable(code int16) bool { return code != kerr.OffsetOutOfRange.Code }

// forClients returns the code that readers of a view get for a leader's code. Those about epochs concern the daemon's epoch, not a
// client's, and OFFSET_NOT_AVAILABLE is no code of Fetch.
func forClients(code int16) int16 {
	switch code {
	case kerr.FencedLeaderEpoch.Code, kerr.UnknownLeaderEpoch.Code, kerr.OffsetNotAvailable.Code, kerr.LeaderNotAvailable.Code:
		return codeNotLeader
	}
	return code
}

func (s *ViewSource) fetch(ctx context.Context, c *kgo.Client, q *cache.FetchRequest) cache.FetchResponse {
	leader, epoch, ok := s.dir.leader(q.Topic, q.TopicID, q.Partition)
	if !ok {
		return cache.FetchResponse{Code: codeNotLeader}
	}
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch = -1, -1
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(q.Wait.Milliseconds()), 1, q.MaxBytes
	if q.Committed {
		req.IsolationLevel = 1
	}
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID = q.Topic, q.TopicID
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes, p.CurrentLeaderEpoch = q.Partition, q.Offset, q.MaxBytes, epoch
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	msg, err := c.Broker(int(leader)).Request(ctx, req)
	if err != nil {
		return cache.FetchResponse{Code: codeNotLeader}
	}
	resp := msg.(*kmsg.FetchResponse)
	if resp.ErrorCode != 0 {
		return cache.FetchResponse{Code: resp.ErrorCode}
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return cache.FetchResponse{Code: codeNotLeader}
	}
	from := &resp.Topics[0].Partitions[0]
	a := cache.FetchResponse{
		Code: forClients(from.ErrorCode), Epoch: epoch, High: from.HighWatermark, LastStable: from.LastStableOffset, LogStart: from.LogStartOffset,
		Records: from.RecordBatches,
	}
	for _, t := range from.AbortedTransactions {
		a.Aborted = append(a.Aborted, split.Aborted{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset})
	}
	return a
}
