package worker

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/worker/internal/engine"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// Compaction leaves empty batches, which the client library skips silently. If they are the last readable batches, a scan and the low
// watermark would stay before them until the next record is produced, and a long open transaction may follow them. So when an empty
// batch was read and no record follows, the fetcher sends a Fetch request of its own and moves the scan to the next record, or to the
// end of the readable log.

const (
	tailPause = 500 * time.Millisecond // without a record, before the log is probed
	tailRetry = 5 * time.Second        // after a failed probe
	tailBytes = 1 << 20                // per response
)

// emptyBatchTracker is the set of partitions in which an empty batch was read.
type emptyBatchTracker struct {
	mu    sync.Mutex
	parts map[scheduler.Part]struct{}
}

var _ kgo.HookFetchBatchRead = (*emptyBatchTracker)(nil)

// OnFetchBatchRead is called for each batch that the client reads.
func (e *emptyBatchTracker) OnFetchBatchRead(_ kgo.BrokerMetadata, topic string, partition int32, m kgo.FetchBatchMetrics) {
	if m.NumRecords == 0 {
		e.add(scheduler.Part{Topic: topic, Partition: partition})
	}
}

func (e *emptyBatchTracker) add(k scheduler.Part) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.parts == nil {
		e.parts = make(map[scheduler.Part]struct{})
	}
	e.parts[k] = struct{}{}
}

// take forgets a partition, and tells whether it was there.
func (e *emptyBatchTracker) take(k scheduler.Part) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	_, ok := e.parts[k]
	delete(e.parts, k)
	return ok
}

// passEmpty moves the scans that have come to a tail of empty batches to its end, one at a time.
func (f *fetcher) passEmpty(ctx context.Context, scans []engine.Scan) {
	now := time.Now()
	if f.probing || now.Before(f.tailAt) {
		return
	}
	for _, s := range scans {
		p := f.at[s.Part]
		if p.refused != nil || s.Blocked || len(p.waiting) > 0 || now.Sub(p.lastRecords) < tailPause || !f.empty.take(s.Part) {
			continue
		}
		f.probing = true
		f.background(func() func() {
			to, more, err := f.recordAfter(ctx, s.Part, s.Pos)
			return func() { f.probed(s, p, to, more, err) }
		})
		return
	}
}

// probed takes the result of recordAfter.
func (f *fetcher) probed(s engine.Scan, p *fetchState, to int64, more bool, err error) {
	f.probing = false
	if err != nil {
		f.log.Debug("cannot find the next record after empty batches", "topic", s.Part.Topic, "partition", s.Part.Partition, "error", err)
		f.empty.add(s.Part)
		f.tailAt = time.Now().Add(tailRetry)
		return
	}
	if more { // The scan gets these records, and may come to a tail after them.
		f.empty.add(s.Part)
		p.lastRecords = time.Now()
	}
	if p.refused == nil {
		f.e.Pass(s.Part, f.catchUp, s.Gen, f.filter, to)
	}
}

// recordAfter returns the offset of the first record from an offset on, or, if there is none that can be read, where the
// readable log ends: under read_committed that is before the first open transaction.
func (f *fetcher) recordAfter(ctx context.Context, k scheduler.Part, from int64) (to int64, more bool, err error) {
	leader, topic, err := f.leader(ctx, k)
	if err != nil {
		return from, false, err
	}
	o := kgo.ProcessFetchPartitionOpts{
		KeepControlRecords: true, Offset: from, IsolationLevel: kgo.ReadUncommitted(), Topic: k.Topic, Partition: k.Partition,
	}
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.SessionEpoch = tailBytes, -1
	if f.filter != nil { // An ordinary rack would make the leader refer the probe to a follower.
		req.Rack = f.rack
	}
	if f.committed {
		o.IsolationLevel, req.IsolationLevel = kgo.ReadCommitted(), 1
	}
	for {
		topic.Partitions[0].FetchOffset = o.Offset
		req.Topics = []kmsg.FetchRequestTopic{topic}
		resp, err := req.RequestWith(ctx, f.cl.Broker(leader))
		switch {
		case err != nil:
			return from, false, err
		case resp.ErrorCode != 0:
			return from, false, kerr.ErrorForCode(resp.ErrorCode)
		case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
			return from, false, kerr.UnknownServerError
		}
		part, next := kgo.ProcessFetchPartition(o, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		switch {
		case part.Err != nil:
			return from, false, part.Err
		case len(part.Records) > 0:
			return part.Records[0].Offset, true, nil
		case next <= o.Offset:
			return o.Offset, false, nil
		}
		o.Offset = next
	}
}

// leader returns a partition's leader, and the partition's entry for a Fetch request. Its leader epoch fences a stale leader.
func (f *fetcher) leader(ctx context.Context, k scheduler.Part) (int, kmsg.FetchRequestTopic, error) {
	metadataReq := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewFetchRequestTopic()
	part := kmsg.NewFetchRequestTopicPartition()
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = new(k.Topic)
	metadataReq.Topics = append(metadataReq.Topics, t)
	resp, err := metadataReq.RequestWith(ctx, f.cl)
	if err != nil {
		return 0, topic, err
	}
	for i := range resp.Topics {
		for _, p := range resp.Topics[i].Partitions {
			if p.Partition != k.Partition {
				continue
			}
			topic.Topic, topic.TopicID = k.Topic, resp.Topics[i].TopicID
			part.Partition = k.Partition
			part.CurrentLeaderEpoch = p.LeaderEpoch
			part.PartitionMaxBytes = tailBytes
			topic.Partitions = append(topic.Partitions, part)
			return int(p.Leader), topic, kerr.ErrorForCode(p.ErrorCode)
		}
	}
	return 0, topic, kerr.UnknownTopicOrPartition
}
