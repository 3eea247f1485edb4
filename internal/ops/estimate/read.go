package estimate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/lane/order"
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
)

// Read samples the newest committed records of a topic, for lanes with a rule. It sends only Metadata, ListOffsets and Fetch requests, so
// it needs READ on the topic and nothing else, and creates no topic or group. progress is called after each fetch, by one goroutine at a time.
//
// The error wraps [ErrNoRecords], or Kafka's error, such as [kerr.UnknownTopicOrPartition].
func Read(ctx context.Context, client *kgo.Client, topic string, rule order.Rule, limits Limits, progress func(Progress)) (*Sample, error) {
	r := &reader{topic: scan.Topic{Client: client, Name: topic}, admin: kadm.NewClient(client), rule: rule, report: progress}
	metadata, err := r.topic.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	s := newSample(topic, len(metadata.Partitions))
	s.order = rule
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
	topic  scan.Topic
	admin  *kadm.Client
	rule   order.Rule
	report func(Progress)

	mu       sync.Mutex
	progress Progress
}

// window is the part of a partition that is to be read.
type window struct {
	partition int32
	from, to  int64   // offsets; to is exclusive
	bytes     int64   // the limit
	share     float64 // of the whole sample
}

// plan notes the sizes of the partitions in s, and divides the limits among those that are not empty.
func (r *reader) plan(ctx context.Context, s *Sample, limits Limits) (windows []window, err error) {
	var starts, stable, ends []int64
	if starts, err = scan.Offsets(ctx, r.admin.ListStartOffsets, r.topic.Name, int32(len(s.partitions))); err != nil {
		return nil, err
	}
	// The ends come first, or records that arrive between the two requests would look like an open transaction.
	if ends, err = scan.Offsets(ctx, r.admin.ListEndOffsets, r.topic.Name, int32(len(s.partitions))); err != nil {
		return nil, err
	}
	if stable, err = scan.Offsets(ctx, r.admin.ListCommittedOffsets, r.topic.Name, int32(len(s.partitions))); err != nil {
		return nil, err
	}
	var retained, unstable int64
	for i := range s.partitions {
		p := &s.partitions[i]
		p.retained, p.unstable = max(0, stable[i]-starts[i]), max(0, ends[i]-stable[i])
		p.written = ends[i] > 0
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

// readWindow reads the newest offsets of a window that fit into its bytes.
func (r *reader) readWindow(ctx context.Context, w *window, p *partition) error {
	for at := w.from; at < w.to && p.bytes < w.bytes; {
		var err error
		at, err = r.readFrom(ctx, w, p, at)
		if errors.Is(err, kerr.OffsetOutOfRange) { // retention has overtaken the sample
			starts, listErr := scan.Offsets(ctx, r.admin.ListStartOffsets, r.topic.Name, w.partition+1)
			if listErr == nil && starts[w.partition] > at {
				at = starts[w.partition]
				continue
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readFrom reads consecutive offsets of a window, and returns the offset at which to go on.
func (r *reader) readFrom(ctx context.Context, w *window, p *partition, at int64) (int64, error) {
	leader := r.topic.Fetch(func() int32 { return w.fetchLimit(p) })
	for page, err := range leader.Scan(ctx, fetch.Log{Topic: r.topic.Name, Partition: w.partition}, at, w.to, scan.ReadCommitted) {
		if err == nil {
			err = r.addPage(w, p, page)
		}
		if err != nil || p.bytes >= w.bytes {
			return at, err
		}
		at = page.Next
		whole := split.ExtentOf(page.Batches)
		offsetsPerByte := float64(whole.Next-min(whole.First, page.Offset)) / float64(whole.Size)
		if fit := float64(w.bytes-p.bytes) * offsetsPerByte; fit < float64(w.to-at) {
			return w.to - int64(math.Ceil(fit)), nil // the remaining bytes go to the newest records
		}
	}
	return at, nil
}

func (r *reader) addPage(w *window, p *partition, page *scan.Page) error {
	records, err := page.Records()
	if err != nil {
		return err
	}
	recordsBefore, doneBefore := p.records, w.done(p)
	for _, record := range records {
		p.plain += int64(len(record.Key) + len(record.Value))
		if record.Attrs.IsControl() {
			p.markers++
			continue
		}
		p.add(record.Key, record.Offset)
		if r.rule.By != order.Key {
			p.addValue(r.rule, r.rule.Value(record.Key, func(name string) []byte { return lastHeader(record, name) }), record.Offset)
		}
	}
	p.covered += page.Next - page.Offset
	p.bytes += int64(len(page.Batches))
	done := w.done(p)
	if page.Next == w.to {
		done = 1
	}
	r.advance(Progress{(done - doneBefore) * w.share, p.records - recordsBefore, int64(len(page.Batches))})
	return nil
}

func lastHeader(r *kgo.Record, name string) (value []byte) {
	for _, h := range r.Headers {
		if h.Key == name {
			value = h.Value
		}
	}
	return value
}

// done returns the part of the window's offsets or bytes that is read, whichever is larger.
func (w *window) done(p *partition) float64 {
	return min(1, max(float64(p.covered)/float64(w.to-w.from), float64(p.bytes)/float64(w.bytes)))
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
