package streams

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
)

const (
	// bufferBytes bounds the records that wait for a producer.
	bufferBytes = 64 << 20
	// maxRecordBytes is just below Kafka's default of socket.request.max.bytes.
	maxRecordBytes = 99 << 20
	// The lowest limit for batches that the producer accepts, and upper bounds for the framing of a batch with one record and of a header.
	minBatchBytes, batchFraming, headerFraming = 512, 128, 10
)

// place returns the partition of the copy for a record of the original; false if its key is not of the topic's kind.
func (t *Topic) place(r *kgo.Record) (int32, bool) {
	if t.Kind == Keep {
		return r.Partition, true
	}
	key, ok := t.Kind.recordKey(r.Key)
	return fetch.Rule{Partitions: 1, Factor: t.Partitions}.Bucket(key, r.Offset), ok
}

// copy copies the records of a topic, keeping the order of each key, and reads them back.
func (t *Topic) copy(ctx context.Context, client *kgo.Client) error {
	batchBytes := max(minBatchBytes, min(t.settings.maxBatchBytes, defaultBatchBytes))
	producer, err := newProducer(client, kgo.ProducerBatchMaxBytes(int32(batchBytes)), kgo.MaxBufferedBytes(bufferBytes))
	if err != nil {
		return err
	}
	defer producer.Close()
	// Larger records go one by one. Kafka's limit is for the compressed batch, so a record may be larger than max.message.bytes.
	single, err := newProducer(client, kgo.ProducerBatchMaxBytes(maxRecordBytes), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	if err != nil {
		return err
	}
	defer single.Close()
	c := copier{Topic: t, producer: producer, single: single, batchBytes: batchBytes, ledgers: make([]ledger, t.Partitions)}
	if err := c.write(ctx, client); err != nil {
		return err
	}
	// The producer reads back, because client may have cached metadata of an earlier topic of the copy's name, or of its absence.
	return t.verify(ctx, producer, c.ledgers)
}

func newProducer(client *kgo.Client, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(append(client.Opts(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1)), opts...)...)
}

// A copier copies the partitions of a topic, one after the other.
type copier struct {
	*Topic
	producer, single *kgo.Client
	batchBytes       int64
	ledgers          []ledger // by partition of the copy
}

func (c *copier) write(ctx context.Context, client *kgo.Client) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// The producers would wait for ever while Kafka is down.
	idle := time.AfterFunc(stallTimeout, func() { fail(fmt.Errorf("no record could be read or written for %v", stallTimeout)) })
	defer idle.Stop()
	done := func(r *kgo.Record, err error) {
		if err != nil {
			fail(fmt.Errorf("cannot produce a record of %d bytes to %s: %w", sizeOf(r), c.Copy, err))
			return
		}
		idle.Reset(stallTimeout)
	}
	var err error
	for p := int32(0); p < c.before() && err == nil; p++ {
		err = eachRecord(ctx, client, c.Name, p, c.extents[p], scan.ReadCommitted, func(r *kgo.Record) error { return c.produce(ctx, r, done) })
	}
	if err == nil {
		err = c.producer.Flush(ctx)
	}
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

func (c *copier) produce(ctx context.Context, r *kgo.Record, done func(*kgo.Record, error)) error {
	partition, ok := c.place(r)
	if !ok {
		return fmt.Errorf("the key at offset %d of partition %d is not that of a %s store", r.Offset, r.Partition, c.Kind)
	}
	copied := &kgo.Record{Topic: c.Copy, Partition: partition, Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}
	c.ledgers[partition].add(c.digest(copied))
	c.Records++
	if sizeOf(r)+batchFraming+int64(len(r.Headers))*headerFraming <= c.batchBytes {
		c.producer.Produce(ctx, copied, done)
		return ctx.Err()
	}
	if err := c.producer.Flush(ctx); err != nil {
		return err
	}
	c.single.Produce(ctx, copied, done)
	return c.single.Flush(ctx)
}

func sizeOf(r *kgo.Record) int64 {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return int64(size)
}
