package estimate

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
)

// Limits bound a sample. Each partition gets a part of both in proportion to its size, and at least one record batch.
type Limits struct {
	Records int64 // counted in offsets
	Bytes   int64 // received from Kafka, before decompression
}

// Progress is how far [Read] has come.
type Progress struct {
	Done    float64 // from 0 to 1
	Records int64
	Bytes   int64
}

// ErrNoRecords means that there is nothing to base an estimate on.
var ErrNoRecords = errors.New("no committed records")

const (
	concurrentPartitions = 4
	fetchBytes           = 1 << 20
	plainFetchBytes      = 16 << 20 // after decompression
	readCommitted        = 1        // the isolation level

	// A request is repeated while a leader moves.
	attempts   = 40
	retryPause = 250 * time.Millisecond
)

// Read samples the newest committed records of a topic. It sends only Metadata, ListOffsets and Fetch requests, so it needs READ on the
// topic and nothing else, and creates no topic or group. progress is called after each fetch, by one goroutine at a time.
//
// The error wraps [ErrNoRecords], or Kafka's error, such as [kerr.UnknownTopicOrPartition].
func Read(ctx context.Context, client *kgo.Client, topic string, limits Limits, progress func(Progress)) (*Sample, error) {
	r := &reader{client: client, topic: topic, report: progress, decompressor: kgo.DefaultDecompressor()}
	if err := r.refreshMetadata(ctx); err != nil {
		return nil, err
	}
	s := newSample(topic, len(r.metadata.Partitions))
	windows, err := r.plan(ctx, s, limits)
	if err != nil {
		return nil, err
	}
	progress(Progress{})

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var readers sync.WaitGroup
	for first := range concurrentPartitions {
		readers.Go(func() {
			for i := first; i < len(windows) && ctx.Err() == nil; i += concurrentPartitions {
				if err := r.readWindow(ctx, &windows[i], &s.partitions[windows[i].partition]); err != nil {
					cancel(err)
				}
			}
		})
	}
	readers.Wait()
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	if r.progress.Records == 0 {
		return nil, fmt.Errorf("%w at the newest offsets: they were aborted, compacted or deleted", ErrNoRecords)
	}
	return s, nil
}

type reader struct {
	client       *kgo.Client
	topic        string
	report       func(Progress)
	decompressor kgo.Decompressor

	mu       sync.Mutex
	metadata kmsg.MetadataResponseTopic
	progress Progress
}

// window is the part of a partition that is to be read.
type window struct {
	partition int32
	from, to  int64   // offsets; to is exclusive
	bytes     int64   // the limit
	share     float64 // of the whole sample
}

// refreshMetadata bypasses the client's cache, which would keep a former leader.
func (r *reader) refreshMetadata(ctx context.Context) error {
	req, t := kmsg.NewPtrMetadataRequest(), kmsg.NewMetadataRequestTopic()
	t.Topic = &r.topic
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, r.client)
	switch {
	case err != nil:
		return err
	case len(resp.Topics) != 1:
		return errors.New("the Metadata response omits the topic")
	case resp.Topics[0].ErrorCode != 0:
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.metadata = resp.Topics[0]
	return nil
}

// leader returns the leader of a partition, -1 if it has none, and the topic's id.
func (r *reader) leader(partition int32) (int32, [16]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.metadata.Partitions {
		if p := &r.metadata.Partitions[i]; p.Partition == partition {
			return p.Leader, r.metadata.TopicID
		}
	}
	return -1, r.metadata.TopicID
}

// retry repeats a request, with fresh metadata, unless Kafka's error is final.
func (r *reader) retry(ctx context.Context, request func() error) error {
	for attempt := 1; ; attempt++ {
		err := request()
		if k, ok := errors.AsType[*kerr.Error](err); err == nil || ok && !k.Retriable || attempt == attempts {
			return err
		}
		if !await.Sleep(ctx, retryPause) {
			return fmt.Errorf("%w, after: %w", ctx.Err(), err)
		}
		if err := r.refreshMetadata(ctx); errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
	}
}

// listOffsets returns an offset for each of the first n partitions.
func (r *reader) listOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), n int) ([]int64, error) {
	offsets := make([]int64, n)
	return offsets, r.retry(ctx, func() error {
		listed, err := list(ctx, r.topic)
		if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
			err = shards.Errs[0].Err
		}
		if err != nil {
			return fmt.Errorf("cannot list offsets: %w", err)
		}
		for p := range offsets {
			o, ok := listed.Lookup(r.topic, int32(p))
			if !ok {
				o.Err = kerr.LeaderNotAvailable
			}
			if o.Err != nil {
				return fmt.Errorf("cannot list the offsets of partition %d: %w", p, o.Err)
			}
			offsets[p] = o.Offset
		}
		return nil
	})
}

// plan notes the sizes of the partitions in s, and divides the limits among those that are not empty.
func (r *reader) plan(ctx context.Context, s *Sample, limits Limits) (windows []window, err error) {
	admin := kadm.NewClient(r.client)
	var starts, stable, ends []int64
	if starts, err = r.listOffsets(ctx, admin.ListStartOffsets, len(s.partitions)); err != nil {
		return nil, err
	}
	if stable, err = r.listOffsets(ctx, admin.ListCommittedOffsets, len(s.partitions)); err != nil {
		return nil, err
	}
	if ends, err = r.listOffsets(ctx, admin.ListEndOffsets, len(s.partitions)); err != nil {
		return nil, err
	}
	var retained, unstable int64
	for i := range s.partitions {
		p := &s.partitions[i]
		p.retained, p.unstable = max(0, stable[i]-starts[i]), max(0, ends[i]-stable[i])
		retained, unstable = retained+p.retained, unstable+p.unstable
	}
	switch {
	case retained == 0 && unstable > 0:
		return nil, fmt.Errorf("%w: an open transaction holds them back", ErrNoRecords)
	case retained == 0:
		return nil, fmt.Errorf("%w: the topic is empty", ErrNoRecords)
	}
	for i := range s.partitions {
		if size := s.partitions[i].retained; size > 0 {
			share := float64(size) / float64(retained)
			part := func(limit int64) int64 { return int64(math.Ceil(share * float64(limit))) }
			windows = append(windows, window{int32(i), stable[i] - min(size, part(limits.Records)), stable[i], part(limits.Bytes), share})
		}
	}
	return windows, nil
}

// readWindow uses plain fetches: a consumer would not tell that it has reached an end that is aborted or compacted.
func (r *reader) readWindow(ctx context.Context, w *window, p *partition) error {
	for at, done := w.from, 0.0; at < w.to && p.bytes < w.bytes; {
		var f fetched
		err := r.retry(ctx, func() (err error) {
			f, err = r.fetch(ctx, w.partition, at, w.fetchLimit(p))
			return err
		})
		if errors.Is(err, kerr.OffsetOutOfRange) { // retention has overtaken the sample
			starts, listErr := r.listOffsets(ctx, kadm.NewClient(r.client).ListStartOffsets, int(w.partition)+1)
			if listErr == nil && starts[w.partition] > at {
				at = starts[w.partition]
				continue
			}
		}
		if err != nil {
			return fmt.Errorf("cannot read partition %d at offset %d: %w", w.partition, at, err)
		}
		recordsBefore, doneBefore := p.records, done
		for _, record := range f.records {
			p.plain += int64(len(record.Key) + len(record.Value))
			switch {
			case record.Offset >= w.to:
			case record.Attrs.IsControl():
				p.markers++
			default:
				p.add(record.Key, record.Offset)
			}
		}
		next := min(f.next, w.to)
		p.covered, p.bytes, at = p.covered+next-at, p.bytes+f.bytes, next
		if fit := float64(w.bytes-p.bytes) * f.offsetsPerByte; fit > 0 && fit < float64(w.to-at) {
			at = w.to - int64(math.Ceil(fit)) // the remaining bytes go to the newest records
		}
		done = min(1, max(float64(p.covered)/float64(w.to-w.from), float64(p.bytes)/float64(w.bytes)))
		if at >= w.to {
			done = 1
		}
		r.advance(Progress{(done - doneBefore) * w.share, p.records - recordsBefore, f.bytes})
	}
	return nil
}

// fetchLimit returns the bytes of the next fetch. The first is of one batch, and each may be a multiple of those before: they show how many
// of the newest offsets fit into the limit, and how much memory records take once they are decompressed.
func (w *window) fetchLimit(p *partition) int32 {
	const growth = 64
	return int32(max(1, min(fetchBytes, w.bytes-p.bytes, growth*p.bytes, plainFetchBytes/(1+p.plain/max(1, p.bytes)))))
}

func (r *reader) advance(by Progress) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress = Progress{min(1, r.progress.Done+by.Done), r.progress.Records + by.Records, r.progress.Bytes + by.Bytes}
	r.report(r.progress)
}

// fetched is the result of a fetch that has made progress.
type fetched struct {
	records []*kgo.Record // with transaction markers, without aborted records
	next    int64         // the offset of the next fetch
	bytes   int64
	// offsetsPerByte is that of the whole batches, also of their records before the requested offset.
	offsetsPerByte float64
}

func (r *reader) fetch(ctx context.Context, partition int32, offset int64, maxBytes int32) (fetched, error) {
	leader, topicID := r.leader(partition)
	if leader < 0 {
		return fetched{}, kerr.LeaderNotAvailable
	}
	req, t, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	// Only the partition has a limit: the fake Kafka of dev omits the aborted transactions of a response that reaches the request's.
	req.MaxBytes, req.MinBytes, req.MaxWaitMillis, req.SessionEpoch, req.IsolationLevel = math.MaxInt32, 1, 500, -1, readCommitted
	t.Topic, t.TopicID = r.topic, topicID
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, maxBytes
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, r.client.Broker(int(leader)))
	switch {
	case err != nil:
		return fetched{}, err
	case resp.ErrorCode != 0:
		return fetched{}, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1: // as when a quota throttles the client
		return fetched{}, errors.New("the Fetch response omits the partition")
	}
	raw := &resp.Topics[0].Partitions[0]
	opts := kgo.ProcessFetchPartitionOpts{
		Topic: r.topic, Partition: partition, Offset: offset, IsolationLevel: kgo.ReadCommitted(), KeepControlRecords: true,
	}
	read, next := kgo.ProcessFetchPartition(opts, raw, r.decompressor, nil)
	if read.Err == nil && next <= offset { // a new leader's high watermark may be behind for a moment
		return fetched{}, errors.New("the broker returns no records below the end of the log")
	}
	return fetched{read.Records, next, int64(len(raw.RecordBatches)), offsetsPerByte(raw.RecordBatches, offset, next)}, read.Err
}

// offsetsPerByte returns the density of the whole batches of a response that covers the offsets from first up to next; 0 without any.
func offsetsPerByte(batches []byte, first, next int64) float64 {
	const prefix = 12 // of a batch: its offset, and the length of the rest
	var whole int64
	for rest := batches; len(rest) >= prefix; {
		size := prefix + int64(binary.BigEndian.Uint32(rest[8:]))
		if size > int64(len(rest)) {
			break
		}
		first, whole, rest = min(first, int64(binary.BigEndian.Uint64(rest))), whole+size, rest[size:]
	}
	if whole == 0 {
		return 0
	}
	return float64(next-first) / float64(whole)
}
