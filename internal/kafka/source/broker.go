package source

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/sync/singleflight"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// maxResponseBytes bounds the records of a response, except for a first batch that is larger.
const maxResponseBytes = 8 << 20

// read is one attempt of a Fetch call, at one broker and under one leader epoch.
type read struct {
	fetch.Log
	offset    int64
	epoch     int32
	committed bool
	maxBytes  int32
	deadline  time.Time // how long to wait for a first record; zero: the records exist
}

// broker reads from one broker.
type broker struct {
	source *Source
	id     int32

	backlog                backlog
	uncommitted, committed tail

	heard   kafka.LastTime // of any byte, on any connection
	pings   singleflight.Group
	trouble atomic.Pointer[trouble] // the latest
	log     *zap.Logger             // writes each message once a minute at most
}

// broker returns the reader of a broker id, and starts it at the first use.
func (s *Source) broker(id int32) *broker {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.brokers[id]
	if b != nil {
		return b
	}
	b = &broker{source: s, id: id}
	b.log = s.cfg.Log.With(zap.Int32("broker", id)).WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, time.Minute, 1, 0)
	}))
	b.backlog.init(b)
	b.uncommitted.init(b, false)
	b.committed.init(b, true)
	s.brokers[id] = b
	if s.ctx.Err() == nil {
		for range backlogConnections {
			s.running.Go(b.backlog.run)
		}
		for _, t := range []*tail{&b.uncommitted, &b.committed} {
			s.running.Go(func() { t.run(&t.pollers[longPoll]) })
			s.running.Go(func() { t.run(&t.pollers[shortPoll]) })
		}
	}
	return b
}

func (b *broker) read(ctx context.Context, at read) cache.FetchResponse {
	ctx, stop := b.whileNeeded(ctx, at.Log)
	defer stop()
	t := &b.uncommitted
	if at.committed {
		t = &b.committed
	}
	if r, ok := t.read(ctx, &at); ok {
		return r
	}
	return b.backlog.read(ctx, &at)
}

// fetch sends a request. It returns nil if there is no response.
func (b *broker) fetch(c *fetchConn, req *kmsg.FetchRequest) *kmsg.FetchResponse {
	s := b.source
	msg, err := b.supervised(c, req)
	if err != nil {
		return nil
	}
	resp := msg.(*kmsg.FetchResponse)
	if resp.ThrottleMillis > 0 {
		delay := time.Duration(resp.ThrottleMillis) * time.Millisecond
		c.throttledUntil = time.Now().Add(delay)
		s.throttled(b.id, delay)
	}
	count := &s.otherRack
	if s.cfg.Rack != "" && s.dir.Table().Broker(b.id).Rack == s.cfg.Rack {
		count = &s.sameRack
	}
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			count.Add(uint64(len(resp.Topics[i].Partitions[j].RecordBatches)))
		}
	}
	return resp
}

// newFetchRequest returns a request without a session. It names no rack: a leader would then send a preferred replica instead of records.
func newFetchRequest(committed bool) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionEpoch, req.MinBytes, req.MaxBytes = -1, -1, 1, maxResponseBytes
	if committed {
		req.IsolationLevel = 1
	}
	return req
}

// addPartition adds a partition to a request. The partition that is added first stays first in the request.
func addPartition(req *kmsg.FetchRequest, log fetch.Log, offset int64, epoch, maxBytes int32) {
	i := len(req.Topics) - 1
	for i >= 0 && (req.Topics[i].Topic != log.Topic || req.Topics[i].TopicID != log.TopicID) {
		i--
	}
	if i < 0 {
		i = len(req.Topics)
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: log.Topic, TopicID: log.TopicID})
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.CurrentLeaderEpoch, p.PartitionMaxBytes = log.Partition, offset, epoch, maxBytes
	req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
}

// responseOf converts a partition of a response to a request that named the given leader epoch.
func responseOf(p *kmsg.FetchResponseTopicPartition, epoch int32) cache.FetchResponse {
	r := cache.FetchResponse{
		Code: p.ErrorCode, Epoch: epoch, High: p.HighWatermark, LastStable: p.LastStableOffset, LogStart: p.LogStartOffset, Records: p.RecordBatches,
	}
	for _, t := range p.AbortedTransactions {
		r.Aborted = append(r.Aborted, split.Aborted{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset})
	}
	return r
}

// logEnd returns the offset up to which an isolation level can read.
func logEnd(r *cache.FetchResponse, committed bool) int64 {
	if committed {
		return r.LastStable
	}
	return r.High
}

// topicPartition names a partition within a request.
type topicPartition struct {
	topic     string
	partition int32
}

// topicNames resolves the topics of responses, which have only ids from Fetch version 13 on.
type topicNames map[[16]byte]string

func (n topicNames) of(t *kmsg.FetchResponseTopic) string {
	if t.Topic != "" {
		return t.Topic
	}
	return n[t.TopicID]
}
